/// Decodes HTML character references: numeric ones such as `&#38;`, and common names such as
/// `&amp;`. Other names stay as written, which a model can still read.
enum CharacterReference {
  private static let maximumLength = 10
  private static let named: [String: Unicode.Scalar] = [
    "amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'", "nbsp": " ", "shy": "\u{ad}",
    "ndash": "–", "mdash": "—", "hellip": "…", "lsquo": "‘", "rsquo": "’", "ldquo": "“",
    "rdquo": "”", "copy": "©",
  ]

  /// Decodes the references in UTF-8 text, and removes invisible characters.
  static func decoding(_ text: ArraySlice<UInt8>) -> String {
    var output: [UInt8] = []
    var rest = text
    while let byte = rest.popFirst() {
      if byte == UInt8(ascii: "&"),
        let end = rest.prefix(maximumLength).firstIndex(of: UInt8(ascii: ";")),
        let scalar = scalar(for: String(decoding: rest[..<end], as: UTF8.self))
      {
        output += scalar.utf8
        rest = rest[(end + 1)...]
      } else {
        output.append(byte)
      }
    }
    return String(decoding: output, as: UTF8.self).withoutInvisibleCharacters
  }

  private static func scalar(for name: String) -> Unicode.Scalar? {
    guard name.hasPrefix("#") else { return named[name] }
    let isHex = name.lowercased().hasPrefix("#x")
    let number = isHex ? UInt32(name.dropFirst(2), radix: 16) : UInt32(name.dropFirst())
    guard let number else { return nil }
    // The standard reads 0x80 to 0x9F as Windows-1252.
    return UInt8(exactly: number).map(Windows1252.scalar) ?? Unicode.Scalar(number)
  }
}
