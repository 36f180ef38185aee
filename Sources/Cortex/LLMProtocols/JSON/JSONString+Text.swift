import JSON

extension JSONString {
  var value: JSONValue { .escapedString(self) }

  /// Whether the string is empty or only whitespace.
  var isBlank: Bool {
    let startsVisibly = contents.first.map { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "\\") }
    return startsVisibly != true && decoded.allSatisfy(\.isWhitespace)
  }
}
