import Core

/// Decodes HTML character references, such as `&#38;` and `&amp;`
/// (https://html.spec.whatwg.org/multipage/parsing.html#character-reference-state).
enum CharacterReference {
  private static let maximumNameLength = 32
  /// The longest name that needs no semicolon, such as `middot`.
  private static let maximumLegacyLength = 6

  /// Decodes the references in UTF-8 text, and removes invisible characters.
  static func decoding(_ text: ArraySlice<UInt8>, isAttribute: Bool = false) -> String {
    var output: [UInt8] = []
    var rest = text
    while let byte = rest.popFirst() {
      guard byte == UInt8(ascii: "&"),
        let value = readNumber(from: &rest) ?? readName(from: &rest, isAttribute: isAttribute)
      else {
        output.append(byte)
        continue
      }
      // Pages use no-break spaces for layout.
      output += (value == "\u{A0}" ? " " : value).utf8
    }
    return String(decoding: output, as: UTF8.self).withoutInvisibleCharacters
  }

  private static func readNumber(from rest: inout ArraySlice<UInt8>) -> String? {
    guard rest.first == UInt8(ascii: "#") else { return nil }
    let isHex = rest.dropFirst().first.map("xX".utf8.contains) == true
    let allowed = (isHex ? "0123456789abcdefABCDEF" : "0123456789").utf8
    let digits = rest.dropFirst(isHex ? 2 : 1).prefix(while: allowed.contains)
    guard !digits.isEmpty else { return nil }
    rest = rest[digits.endIndex...]
    if rest.first == UInt8(ascii: ";") { rest.removeFirst() }
    let number = UInt32(String(decoding: digits, as: UTF8.self), radix: isHex ? 16 : 10) ?? .max
    return WebTables.characterReferences["#\(number)"]
      ?? String(Unicode.Scalar(number) ?? "\u{FFFD}")
  }

  private static func readName(from rest: inout ArraySlice<UInt8>, isAttribute: Bool) -> String? {
    let letters = rest.prefix(maximumNameLength).prefix { $0.isAlphanumeric(or: "") }
    let lengths = [letters.count + 1] + (0...min(letters.count, maximumLegacyLength)).reversed()
    for length in lengths {
      let name = rest.prefix(length)
      guard let value = WebTables.characterReferences[String(decoding: name, as: UTF8.self)]
      else { continue }
      // In a URL, `&copy=2` is a parameter.
      let isParameter =
        name.last != UInt8(ascii: ";")
        && rest[name.endIndex...].first?.isAlphanumeric(or: "=") == true
      if isAttribute, isParameter { return nil }
      rest = rest[name.endIndex...]
      return value
    }
    return nil
  }
}
