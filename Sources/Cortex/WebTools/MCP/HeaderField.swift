/// What may be in the head of a request (RFC 9110, section 5).
enum HeaderField {
  /// Set by the client itself, in lower case.
  static let own: Set = [
    "accept", "connection", "content-length", "content-type", "host", "last-event-id",
    "mcp-protocol-version", "mcp-session-id", "transfer-encoding", "upgrade",
  ]

  static func isName(_ text: String) -> Bool {
    (1...256).contains(text.utf8.count)
      && text.utf8.allSatisfy { byte in
        switch byte {
        case 0x30...0x39, 0x41...0x5a, 0x61...0x7a: true
        default: "!#$%&'*+-.^_`|~".utf8.contains(byte)
        }
      }
  }

  static func isValue(_ text: String) -> Bool {
    text.utf8.allSatisfy { $0 >= 0x20 && $0 < 0x7f } && text.utf8.first != 0x20
      && text.utf8.last != 0x20 && text.utf8.count <= 16 << 10
  }
}
