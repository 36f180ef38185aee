package import NIOCore

extension ByteBuffer {
  /// A frame that ends a connection (RFC 6455, section 5.5.1).
  ///
  /// - Parameters:
  ///   - reason: as much of it is sent as fits.
  ///   - sender: the frames of clients are masked, with zeros: masks are for proxies on the way that
  ///     take a payload for a request, and this one is none.
  package static func webSocketClose(
    _ code: UInt16, _ reason: String, sentBy sender: WebSocketSide
  ) -> ByteBuffer {
    var text = reason
    // A control frame has 125 bytes at the most.
    while text.utf8.count > 123 { text.removeLast() }
    var frame = ByteBuffer()
    head(.close, length: 2 + text.utf8.count, sentBy: sender).write(to: &frame)
    frame.writeInteger(code)
    frame.writeString(text)
    return frame
  }

  /// A frame that the other side has to answer (RFC 6455, section 5.5.2), without a payload.
  package static func webSocketPing(sentBy sender: WebSocketSide) -> ByteBuffer {
    var frame = ByteBuffer()
    head(.ping, length: 0, sentBy: sender).write(to: &frame)
    return frame
  }

  private static func head(
    _ opcode: WebSocketOpcode, length: Int, sentBy sender: WebSocketSide
  ) -> WebSocketFrameHead {
    WebSocketFrameHead(
      opcode: opcode, maskKey: sender == .client ? WebSocketMaskKey(0) : nil, length: length)
  }
}
