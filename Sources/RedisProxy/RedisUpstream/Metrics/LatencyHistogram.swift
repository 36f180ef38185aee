package import NIOCore

/// A histogram of command latencies with exponential buckets.
package struct LatencyHistogram: Sendable {
  /// Upper bounds in seconds: 16 µs, 32 µs and so on to about 8 s.
  package static let bounds: [Double] = (0..<20).map { Double(16 << $0) / 1e6 }

  package private(set) var counts = [UInt64](repeating: 0, count: LatencyHistogram.bounds.count + 1)
  private(set) var sumNanoseconds: Int64 = 0

  /// The sum of all latencies in seconds.
  package var sumSeconds: Double { Double(sumNanoseconds) / 1e9 }

  package mutating func record(_ duration: TimeAmount) {
    let nanoseconds = max(0, duration.nanoseconds)
    sumNanoseconds &+= nanoseconds
    // The bucket is the bit length of the latency in units of 16 µs.
    let bucket = UInt64(bitPattern: nanoseconds) / 16_000
    let index = 64 - bucket.leadingZeroBitCount
    counts[min(index, counts.count - 1)] += 1
  }
}
