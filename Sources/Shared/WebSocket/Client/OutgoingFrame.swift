import NIOCore

/// A client frame that is masked and written in chunks.
///
/// NIOWebSocket's encoder copies a whole payload and masks it byte by byte. Chunks bound that copy,
/// and let the channel's writability show whether a slow peer is still reading.
struct OutgoingFrame {
  private static let chunkBytes = 128 << 10

  /// The sender's promise. Control frames have none.
  let promise: EventLoopPromise<Void>?
  private let maskKey = WebSocketMaskKey(.random(in: 0...UInt32.max))
  /// Nil once it has been written.
  private var header: ByteBuffer?
  private var payload: ByteBuffer
  private var offset = 0

  init(_ opcode: WebSocketOpcode, _ payload: ByteBuffer, promise: EventLoopPromise<Void>? = nil) {
    self.payload = payload
    self.promise = promise
    var header = ByteBuffer()
    WebSocketFrameHeader(opcode: opcode, maskKey: maskKey, length: payload.readableBytes)
      .write(to: &header)
    self.header = header
  }

  var isComplete: Bool { header == nil && payload.readableBytes == 0 }

  /// Returns the next bytes to write. The first chunk starts with the header.
  mutating func nextChunk() -> ByteBuffer {
    let length = min(payload.readableBytes, Self.chunkBytes)
    var chunk = payload.readSlice(length: length) ?? ByteBuffer()
    maskKey.apply(to: &chunk, at: offset)
    offset += length
    guard var first = header.take() else { return chunk }
    first.writeImmutableBuffer(chunk)
    return first
  }
}
