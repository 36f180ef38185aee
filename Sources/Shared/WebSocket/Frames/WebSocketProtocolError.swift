/// A violation by the peer that ends the connection.
package struct WebSocketProtocolError: Error, Hashable, Sendable, CustomStringConvertible {
  /// The status code to close the connection with (RFC 6455, section 7.4.1).
  package let closeCode: UInt16
  package let description: String

  package init(closeCode: UInt16, description: String) {
    self.closeCode = closeCode
    self.description = description
  }

  package static func protocolError(_ description: String) -> WebSocketProtocolError {
    WebSocketProtocolError(closeCode: 1002, description: description)
  }

  package static func tooLarge(_ limit: Int) -> WebSocketProtocolError {
    WebSocketProtocolError(closeCode: 1009, description: "a message has more than \(limit) bytes")
  }
}
