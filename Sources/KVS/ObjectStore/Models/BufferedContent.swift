package import NIOCore

/// Streams a value that is in memory, in chunks, as the other stores do.
private final class BufferedContent: ObjectContent {
  private static let chunkSize = 64 << 10
  private var rest: ByteBuffer

  init(_ bytes: ByteBuffer) { rest = bytes }

  func next() async throws(ObjectStoreError) -> ByteBuffer? {
    if Task.isCancelled { throw .cancelled }
    guard rest.readableBytes > 0 else { return nil }
    return rest.readSlice(length: min(Self.chunkSize, rest.readableBytes))
  }
}

extension ReadResult {
  /// Applies a request to a whole value that is in memory.
  package init(of bytes: ByteBuffer, _ info: ObjectInfo, _ request: ReadRequest) {
    let result = request.evaluate(against: info)
    guard case .content(_, let part) = result else {
      self.init(withoutContent: result)
      return
    }
    let range = part.range(of: info)
    let content = bytes.getSlice(at: bytes.readerIndex + range.lowerBound, length: range.count)
    self = .content(info, part, BufferedContent(content ?? ByteBuffer()))
  }
}
