package import NIOCore

/// Reads a write's source (the streamed request body), and enforces its declared or maximum length.
///
/// Only the writing task may use it.
package struct LengthCheckedSource {
  private let source: any ObjectSource
  private let request: WriteRequest
  private var rest = ByteBuffer()
  private var received = 0
  private var isAtEnd = false

  package init(_ source: any ObjectSource, _ request: WriteRequest) {
    self.source = source
    self.request = request
  }

  /// Appends to `buffer` until it holds `size` bytes or the source ends.
  ///
  /// - Returns: Whether more bytes may follow.
  /// - Throws: `sourceFailed`, `tooLarge` or `cancelled`.
  package mutating func fill(
    _ buffer: inout ByteBuffer, upTo size: Int
  ) async throws(ObjectStoreError) -> Bool {
    while buffer.readableBytes < size {
      if rest.readableBytes == 0 {
        // Release the chunk, so that the source can reuse its storage.
        rest = ByteBuffer()
        guard let next = try await next() else { return false }
        rest = next
      }
      let count = min(rest.readableBytes, size - buffer.readableBytes)
      if var slice = rest.readSlice(length: count) { buffer.writeBuffer(&slice) }
    }
    if rest.readableBytes == 0 { rest = ByteBuffer() }
    return true
  }

  /// Returns the next non-empty chunk, or nil at the end of a complete body.
  ///
  /// - Throws: `sourceFailed`, `tooLarge` or `cancelled`.
  package mutating func next() async throws(ObjectStoreError) -> ByteBuffer? {
    while let bytes = try await nextChunk() {
      if bytes.readableBytes > 0 { return bytes }
    }
    return nil
  }

  private mutating func nextChunk() async throws(ObjectStoreError) -> ByteBuffer? {
    if isAtEnd { return nil }
    if Task.isCancelled { throw .cancelled }
    let buffer: ByteBuffer?
    do {
      buffer = try await source.next()
    } catch {
      if Task.isCancelled { throw .cancelled }
      throw ObjectStoreError(
        .sourceFailed, "the body was interrupted after \(received) bytes", cause: error)
    }
    guard let buffer else {
      isAtEnd = true
      if let length = request.length, length != received {
        throw ObjectStoreError(.sourceFailed, "the body ended after \(received) of \(length) bytes")
      }
      return nil
    }
    received += buffer.readableBytes
    if let length = request.length {
      if received > length {
        throw ObjectStoreError(.sourceFailed, "the body has more than the \(length) bytes declared")
      }
    } else if received > request.maximumLength {
      throw ObjectStoreError(
        .tooLarge, "the body has more than the \(request.maximumLength) bytes allowed")
    }
    return buffer
  }
}
