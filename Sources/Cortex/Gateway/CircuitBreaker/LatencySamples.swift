/// The latencies of the latest successful calls of one kind, in milliseconds, the oldest first.
///
/// A call is compared with those before it, by a robust z-score (Iglewicz and Hoaglin): its distance
/// from the median, in units of 1.4826 times the median absolute deviation, which for normally
/// distributed values is the standard deviation. One giant value moves neither, where it would hide
/// all others behind a mean and a standard deviation. The unit is at least a tenth of the median and
/// 1 ms, so that calls that all take the same do not make one slow that takes a little longer.
///
/// A slow call is remembered as if it had been just not slow. So a provider that gets slower is the
/// new normal only after more than half of the remembered calls were slow, and even then by one such
/// step; a single outlier is as good as none.
struct LatencySamples: Sendable, Hashable {
  /// Longer calls count as so long: an hour.
  static let maximum: Int64 = 3_600_000

  private(set) var values: [Int64] = []

  static func bounded(_ latency: Int64) -> Int64 { min(max(latency, 0), maximum) }

  /// Compares a call, and remembers it.
  ///
  /// - Returns: whether it was slow; nil: too few are known to say so.
  mutating func classify(_ latency: Int64, _ configuration: CircuitConfiguration) -> Bool? {
    let latency = Self.bounded(latency)
    guard values.count >= configuration.minimumSamples, let limit = limit(configuration.slowScore)
    else {
      append(latency, configuration)
      return nil
    }
    let isSlow = Double(latency) > limit
    append(isSlow ? Int64(limit) : latency, configuration)
    return isSlow
  }

  /// The longest latency that is not slow.
  private func limit(_ score: Double) -> Double? {
    guard let median = Self.median(values) else { return nil }
    guard let deviation = Self.median(values.map { abs($0 - median) }) else { return nil }
    let unit = max(1.4826 * Double(deviation), 0.1 * Double(median), 1)
    return min(Double(median) + score * unit, Double(Self.maximum))
  }

  private mutating func append(_ latency: Int64, _ configuration: CircuitConfiguration) {
    values.append(latency)
    if values.count > configuration.samples {
      values.removeFirst(values.count - configuration.samples)
    }
  }

  /// The lower one of two.
  private static func median(_ values: [Int64]) -> Int64? {
    values.isEmpty ? nil : values.sorted()[(values.count - 1) / 2]
  }
}

/// The latencies of all kinds of calls, of a bounded number of kinds.
struct LatencyTable: Sendable, Hashable {
  struct Entry: Sendable, Hashable {
    /// When it was used last, in uses of the table.
    var used: Int64
    var samples: LatencySamples
  }

  private(set) var entries: [CallKind: Entry] = [:]
  private var uses: Int64 = 0

  /// See `LatencySamples/classify(_:_:)`.
  mutating func classify(_ latency: Int64, of kind: CallKind, _ configuration: CircuitConfiguration)
    -> Bool?
  {
    uses += 1
    if entries[kind] == nil, entries.count >= configuration.kinds,
      let oldest = entries.min(by: { $0.value.used < $1.value.used })
    {
      entries[oldest.key] = nil
    }
    var entry = entries[kind] ?? Entry(used: 0, samples: LatencySamples())
    entry.used = uses
    let isSlow = entry.samples.classify(latency, configuration)
    entries[kind] = entry
    return isSlow
  }
}
