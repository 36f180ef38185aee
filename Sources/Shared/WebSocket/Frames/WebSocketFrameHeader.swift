package import NIOCore

/// The header of a frame (RFC 6455, section 5.2).
///
/// NIOWebSocket decodes only whole frames. A relay needs the header alone, to stream the payload.
package struct WebSocketFrameHeader: Hashable, Sendable {
  /// Whether this is the last frame of its message.
  package var isFinal: Bool
  package var opcode: WebSocketOpcode
  /// Set on frames from a client.
  package var maskKey: WebSocketMaskKey?
  /// The length of the payload, in bytes.
  package var length: Int

  package init(
    isFinal: Bool = true, opcode: WebSocketOpcode, maskKey: WebSocketMaskKey? = nil, length: Int
  ) {
    self.isFinal = isFinal
    self.opcode = opcode
    self.maskKey = maskKey
    self.length = length
  }

  /// Reads and validates a header. Returns nil, and consumes nothing, if it is incomplete.
  ///
  /// - Parameter sender: A client must mask its frames, and a server must not.
  package static func read(
    from buffer: inout ByteBuffer, sentBy sender: WebSocketSide
  ) throws(WebSocketProtocolError) -> WebSocketFrameHeader? {
    var copy = buffer
    guard let first: UInt8 = copy.readInteger(), let second: UInt8 = copy.readInteger() else {
      return nil
    }
    // Reserved bits require an extension, and none is negotiated.
    guard first & 0x70 == 0 else { throw .protocolError("a frame has reserved bits set") }
    guard let opcode = WebSocketOpcode(rawValue: first & 0x0f) else {
      throw .protocolError("a frame has the unknown opcode \(first & 0x0f)")
    }
    let isMasked = second & 0x80 != 0
    guard isMasked == (sender == .client) else {
      throw .protocolError(isMasked ? "a server has masked a frame" : "a frame is not masked")
    }
    let isFinal = first & 0x80 != 0
    if opcode.isControl, !isFinal || second & 0x7f > 125 {
      throw .protocolError("a control frame is too long or fragmented")
    }
    if opcode == .close, second & 0x7f == 1 { throw .protocolError("the close code is truncated") }
    guard let length = try readLength(second & 0x7f, &copy) else { return nil }
    var maskKey: WebSocketMaskKey?
    if isMasked {
      guard let key: UInt32 = copy.readInteger() else { return nil }
      maskKey = WebSocketMaskKey(key)
    }
    buffer = copy
    return WebSocketFrameHeader(isFinal: isFinal, opcode: opcode, maskKey: maskKey, length: length)
  }

  private static func readLength(
    _ short: UInt8, _ buffer: inout ByteBuffer
  ) throws(WebSocketProtocolError) -> Int? {
    switch short {
    case 126:
      guard let length: UInt16 = buffer.readInteger() else { return nil }
      guard length > 125 else { throw .protocolError("a length is not minimally encoded") }
      return Int(length)
    case 127:
      guard let length: UInt64 = buffer.readInteger() else { return nil }
      guard length > UInt16.max else {
        throw .protocolError("a length is not minimally encoded")
      }
      guard let length = Int(exactly: length) else {
        throw .protocolError("a length has its highest bit set")
      }
      return length
    default: return Int(short)
    }
  }

  /// Appends the encoded header.
  package func write(to buffer: inout ByteBuffer) {
    buffer.writeInteger((isFinal ? 0x80 : 0) | opcode.rawValue)
    let masked: UInt8 = maskKey == nil ? 0 : 0x80
    switch length {
    case 0...125: buffer.writeInteger(masked | UInt8(length))
    case 126...Int(UInt16.max):
      buffer.writeInteger(masked | 126)
      buffer.writeInteger(UInt16(length))
    default:
      buffer.writeInteger(masked | 127)
      buffer.writeInteger(UInt64(length))
    }
    if let maskKey { buffer.writeInteger(maskKey.value) }
  }
}

/// The type of a frame (RFC 6455, section 11.8).
package enum WebSocketOpcode: UInt8, Sendable, Hashable, CaseIterable {
  case continuation = 0
  case text = 1
  case binary = 2
  case close = 8
  case ping = 9
  case pong = 10

  package var isControl: Bool { rawValue >= 8 }
}

/// One of the two endpoints of a connection.
package enum WebSocketSide: Sendable, Hashable {
  case client
  case server
}
