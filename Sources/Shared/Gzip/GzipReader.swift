internal import CZlib

/// Decompresses gzip (RFC 1952) incrementally, including concatenated members.
///
/// The output is limited, which stops decompression bombs. It is not thread-safe.
package final class GzipReader {
  private var stream: UnsafeMutablePointer<z_stream>
  private let limit: Int
  private let scratch = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 64 << 10)
  private var isBetweenMembers = false
  /// The output so far.
  package private(set) var bytes: [UInt8] = []

  /// - Parameter limit: The maximum size of the output, in bytes.
  package init(limit: Int) throws(GzipError) {
    self.limit = limit
    stream = .allocate(capacity: 1)
    stream.initialize(to: z_stream())
    // `deinit` also runs if this throws.
    guard czlib_begin_inflating(stream) == Z_OK else { throw .outOfMemory }
  }

  deinit {
    inflateEnd(stream)
    stream.deallocate()
    scratch.deallocate()
  }

  /// Decompresses the next chunk into ``bytes``.
  package func append(_ compressed: UnsafeRawBufferPointer) throws(GzipError) {
    guard let start = compressed.bindMemory(to: UInt8.self).baseAddress else { return }
    // zlib does not modify its input.
    stream.pointee.next_in = UnsafeMutablePointer(mutating: start)
    stream.pointee.avail_in = UInt32(compressed.count)
    defer { stream.pointee.next_in = nil }
    var isOutputFull = false
    while stream.pointee.avail_in > 0 || isOutputFull {
      if isBetweenMembers {
        guard inflateReset(stream) == Z_OK else { throw .malformed }
        isBetweenMembers = false
      }
      stream.pointee.next_out = scratch.baseAddress
      stream.pointee.avail_out = UInt32(scratch.count)
      let result = inflate(stream, Z_NO_FLUSH)
      let written = scratch.count - Int(stream.pointee.avail_out)
      guard bytes.count + written <= limit else { throw .tooLarge(limit: limit) }
      bytes.append(contentsOf: UnsafeBufferPointer(rebasing: scratch[..<written]))
      isOutputFull = written == scratch.count
      switch result {
      case Z_OK: break
      case Z_STREAM_END:
        isBetweenMembers = true
        isOutputFull = false
      case Z_BUF_ERROR: return
      default: throw .malformed
      }
    }
  }

  /// Returns the whole output, or throws if the input is truncated.
  package func finish() throws(GzipError) -> [UInt8] {
    guard isBetweenMembers else { throw .incomplete }
    return bytes
  }
}
