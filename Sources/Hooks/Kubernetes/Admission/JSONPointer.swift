/// A JSON Pointer (RFC 6901), stored as unescaped reference tokens.
package struct JSONPointer: Sendable, Hashable, CustomStringConvertible {
  package let tokens: [String]

  package init(_ tokens: String...) { self.tokens = tokens }
  package init(tokens: [String]) { self.tokens = tokens }

  /// The escaped form: `~` becomes `~0` and `/` becomes `~1`.
  package var description: String {
    var text: [UInt8] = []
    for token in tokens {
      text.append(UInt8(ascii: "/"))
      for byte in token.utf8 {
        switch byte {
        case UInt8(ascii: "~"): text.append(contentsOf: "~0".utf8)
        case UInt8(ascii: "/"): text.append(contentsOf: "~1".utf8)
        default: text.append(byte)
        }
      }
    }
    return String(decoding: text, as: UTF8.self)
  }
}
