package import NIOCore

extension ByteBuffer {
  /// Returns a close frame (RFC 6455, section 5.5.1).
  ///
  /// - Parameters:
  ///   - reason: Truncated to the 123 bytes that fit into a control frame.
  ///   - sender: A client's frame gets an all-zero mask. Masking protects proxies from
  ///     attacker-chosen payloads, and this payload is our own.
  package static func webSocketClose(
    _ code: UInt16, _ reason: String, sentBy sender: WebSocketSide
  ) -> ByteBuffer {
    var text = reason
    while text.utf8.count > 123 { text.removeLast() }
    var frame = ByteBuffer()
    head(.close, length: 2 + text.utf8.count, sentBy: sender).write(to: &frame)
    frame.writeInteger(code)
    frame.writeString(text)
    return frame
  }

  /// Returns an empty ping frame (RFC 6455, section 5.5.2).
  package static func webSocketPing(sentBy sender: WebSocketSide) -> ByteBuffer {
    var frame = ByteBuffer()
    head(.ping, length: 0, sentBy: sender).write(to: &frame)
    return frame
  }

  private static func head(
    _ opcode: WebSocketOpcode, length: Int, sentBy sender: WebSocketSide
  ) -> WebSocketFrameHeader {
    WebSocketFrameHeader(
      opcode: opcode, maskKey: sender == .client ? WebSocketMaskKey(0) : nil, length: length)
  }
}
