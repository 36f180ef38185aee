package import NIOCore

/// What the two sides of a connection send each other, whole.
package enum WebSocketMessage: Hashable, Sendable {
  /// Valid UTF-8, checked when it was received; the sender answers for what it sends.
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

/// How a side says that a connection ends (RFC 6455, section 7.1.5).
package struct WebSocketClosure: Hashable, Sendable, CustomStringConvertible {
  /// Nil if the other side gave none.
  package let code: UInt16?
  package let reason: String

  package init(code: UInt16?, reason: String = "") {
    self.code = code
    self.reason = reason
  }

  /// All was said.
  package static let normal = WebSocketClosure(code: 1000)

  /// Whether nothing went wrong.
  package var isOrderly: Bool { code == nil || code == 1000 || code == 1001 }

  package var description: String {
    let number = code.map { "code \($0)" } ?? "no code"
    return reason.isEmpty ? number : "\(number), \"\(reason)\""
  }
}
