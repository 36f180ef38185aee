internal import CZlib

/// Compresses to gzip (RFC 1952) incrementally. It is not thread-safe.
package final class GzipWriter {
  private var stream: UnsafeMutablePointer<z_stream>

  /// - Parameter level: From 1 (fastest) to 9 (smallest).
  package init(level: Int32 = 1) throws(GzipError) {
    stream = .allocate(capacity: 1)
    stream.initialize(to: z_stream())
    guard czlib_begin_deflating(stream, level) == Z_OK else {
      stream.deallocate()
      throw .outOfMemory
    }
  }

  deinit {
    deflateEnd(stream)
    stream.deallocate()
  }

  /// Compresses the next chunk and returns the output that is ready, which may be empty unless
  /// `isLast`.
  package func compress(_ bytes: UnsafeRawBufferPointer, isLast: Bool) -> [UInt8] {
    // zlib does not modify its input.
    stream.pointee.next_in = UnsafeMutablePointer(
      mutating: bytes.bindMemory(to: UInt8.self).baseAddress)
    stream.pointee.avail_in = UInt32(bytes.count)
    defer { stream.pointee.next_in = nil }
    var output: [UInt8] = []
    let chunkSize = 64 << 10
    var isFull = true
    while isFull {
      let next = [UInt8](unsafeUninitializedCapacity: chunkSize) { buffer, count in
        stream.pointee.next_out = buffer.baseAddress
        stream.pointee.avail_out = UInt32(chunkSize)
        _ = deflate(stream, isLast ? Z_FINISH : Z_NO_FLUSH)
        count = chunkSize - Int(stream.pointee.avail_out)
      }
      isFull = next.count == chunkSize
      output = output.isEmpty ? next : output + next
    }
    return output
  }
}
