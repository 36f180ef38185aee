/// A JSON Pointer (RFC 6901), stored as unescaped reference tokens.
package struct JSONPointer: Sendable, Hashable, CustomStringConvertible {
  package let tokens: [String]

  package init(_ tokens: String...) { self.tokens = tokens }
  package init(tokens: [String]) { self.tokens = tokens }

  /// The escaped form: `~` becomes `~0` and `/` becomes `~1`.
  package var description: String {
    let capacity = tokens.reduce(0) { $0 + 1 + 2 * $1.utf8.count }
    return String(unsafeUninitializedCapacity: capacity) { text in
      var length = 0
      func append(_ byte: UInt8) {
        text[length] = byte
        length += 1
      }
      for token in tokens {
        append(UInt8(ascii: "/"))
        for byte in token.utf8 {
          if byte == UInt8(ascii: "~") || byte == UInt8(ascii: "/") {
            append(UInt8(ascii: "~"))
            append(UInt8(ascii: byte == UInt8(ascii: "~") ? "0" : "1"))
          } else {
            append(byte)
          }
        }
      }
      return length
    }
  }
}
