package import NIOCore

/// A complete WebSocket message.
package enum WebSocketMessage: Hashable, Sendable {
  /// UTF-8 text. Incoming text is validated, and outgoing text is not.
  case text(ByteBuffer)
  case binary(ByteBuffer)

  package static func text(_ string: String) -> WebSocketMessage {
    .text(ByteBuffer(string: string))
  }

  package var bytes: ByteBuffer {
    switch self {
    case .text(let bytes), .binary(let bytes): bytes
    }
  }
}

/// The status code and reason of a close frame (RFC 6455, section 7.1.5).
package struct WebSocketCloseStatus: Hashable, Sendable, CustomStringConvertible {
  /// Nil if the frame has no status code.
  package let code: UInt16?
  package let reason: String

  package init(code: UInt16?, reason: String = "") {
    self.code = code
    self.reason = reason
  }

  package static let normal = WebSocketCloseStatus(code: 1000)

  /// Whether the code indicates no error.
  package var isNormal: Bool { code == nil || code == 1000 || code == 1001 }

  package var description: String {
    let number = code.map { "code \($0)" } ?? "no code"
    return reason.isEmpty ? number : "\(number), \"\(reason)\""
  }
}

extension WebSocketCloseStatus {
  /// Longer reasons are truncated: a control frame holds 125 bytes, two of them for the code.
  private static let maximumReasonBytes = 123

  init(payload: ByteBuffer) throws(WebSocketProtocolError) {
    var payload = payload
    guard payload.readableBytes > 0 else {
      self.init(code: nil)
      return
    }
    guard let code: UInt16 = payload.readInteger(), Self.isValidCode(code) else {
      throw .protocolError("the close code is invalid")
    }
    guard let reason = String(validating: payload.readableBytesView, as: UTF8.self) else {
      throw .invalidText
    }
    self.init(code: code, reason: reason)
  }

  /// Whether a code may appear in a close frame (RFC 6455, section 7.4).
  private static func isValidCode(_ code: UInt16) -> Bool {
    switch code {
    case 1000...1003, 1007...1014, 3000...4999: true
    default: false
    }
  }

  var payload: ByteBuffer {
    guard let code else { return ByteBuffer() }
    var payload = ByteBuffer(integer: code)
    var remaining = Self.maximumReasonBytes
    for character in reason {
      guard character.utf8.count <= remaining else { break }
      remaining -= character.utf8.count
      payload.writeString(String(character))
    }
    return payload
  }
}
