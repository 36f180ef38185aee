import JSON
import TestSupport
import Testing

/// Compares the vectorised handling of strings with a reference that reads one byte at a time.
@Suite struct JSONStringTests {
  private static let pieces = [
    "a", "abcdefghijklmnopq", "u", "d", "0", "n", "é", "日", "😀", "\u{D7FF}", "\u{10FFFF}", #"\n"#,
    #"\\"#, #"\\\\\\"#, #"\""#, #"\/"#, #"\r"#, #"\t"#, #"\b"#, #"\f"#, #"\u00e9"#, #"\u001F"#,
    #"\u0001"#, #"\uD55c"#, #"\ud83d"#, #"\uDE00"#, #"\ud83d\ude00"#,
  ]
  /// The bytes at the edges of the classes that the scanner tells apart.
  private static let corruptions: [UInt8] = [
    0x00, 0x1F, 0x20, 0x22, 0x2F, 0x3A, 0x40, 0x47, 0x5C, 0x60, 0x67, 0x7F, 0x80, 0x8F, 0x90, 0x9F,
    0xA0, 0xBF, 0xC1, 0xC2, 0xE0, 0xED, 0xF0, 0xF4, 0xF5, 0xFF,
  ]

  @Test func scanningAgreesWithTheReference() {
    var random = SeededRandom(seed: 4)
    for _ in 0..<4000 {
      var text = Self.randomString(using: &random)
      for _ in 0..<Int.random(in: 0...2, using: &random) {
        let index = Int.random(in: 1..<text.count, using: &random)
        text[index] = Self.corruptions.randomElement(using: &random) ?? 0
      }
      // The spaces decide whether the string ends in a whole block.
      text += repeatElement(0x20, count: Int.random(in: 0...70, using: &random))
      let result = Result { () throws(JSONError) in
        Array((try JSONDocument(parsing: text).root.string ?? "").utf16)
      }
      #expect(result == Result { () throws(JSONError) in try Self.reference(text) }, "\(text)")
    }
  }

  @Test func writtenAndEscapedStringsKeepTheirText() throws {
    var random = SeededRandom(seed: 5)
    for _ in 0..<1000 {
      let node = try JSONDocument(parsing: Self.randomString(using: &random)).root
      let text = try #require(node.string)
      let escaped = JSONValue.escapedString(try #require(JSONString(node)))
      #expect(node.isString(text))
      #expect(escaped == .string(text) && escaped.hashValue == JSONValue.string(text).hashValue)
      for value in [escaped, .string(text)] {
        #expect(try Self.codeUnits(in: value.encoded).units == Array(text.utf16))
      }
    }
  }

  @Test(arguments: [#""a/b,c\n""#, #""a\/b,c\u000a""#, #""\u0061/b,c\n""#])
  func aStringIsInspectedHoweverItIsEscaped(text: String) throws {
    let node = try JSONDocument(parsing: Array(text.utf8)).root
    let string = try #require(JSONString(node))
    #expect(string.hasPrefix("a/b") && !string.hasPrefix("a/c") && !string.hasPrefix("a/b,c\nd"))
    let (head, tail) = string.splitAtComma()
    #expect([tail, head].joined(separator: "\"").decoded == "c\n\"a/b")
    #expect(JSONString(json: node).decoded == text)
  }

  private static func randomString(using random: inout SeededRandom) -> [UInt8] {
    let count = Int.random(in: 0...80, using: &random)
    let contents = (0..<count).map { _ in pieces.randomElement(using: &random) ?? "" }
    return Array("\"\(contents.joined())\"".utf8)
  }

  /// Decodes a text that starts with a string, and replaces unpaired surrogates.
  private static func reference(_ text: [UInt8]) throws(JSONError) -> [UInt16] {
    let (units, end) = try codeUnits(in: text)
    if let extra = text[end...].firstIndex(where: { $0 != 0x20 }) {
      throw JSONError(.trailingBytes, at: extra)
    }
    return Array(String(decoding: units, as: UTF16.self).utf16)
  }

  private static func codeUnits(in text: [UInt8]) throws(JSONError) -> (units: [UInt16], end: Int) {
    let letters = Dictionary(
      uniqueKeysWithValues: zip(#""\/bfnrt"#.utf8, "\"\\/\u{8}\u{C}\n\r\t".utf16))
    var units: [UInt16] = []
    var unescaped = 1
    var position = 1
    while true {
      guard position < text.count else { throw JSONError(.unexpectedEnd, at: position) }
      let byte = text[position]
      if byte < 0x20 { throw JSONError(.controlCharacter, at: position) }
      guard byte == 0x22 || byte == 0x5C else {
        position += 1
        continue
      }
      units += String(decoding: text[unescaped..<position], as: UTF8.self).utf16
      if byte == 0x22 { break }
      let length = text.dropFirst(position + 1).first == UInt8(ascii: "u") ? 6 : 2
      guard position + length <= text.count else { throw JSONError(.unexpectedEnd, at: position) }
      let digits = String(decoding: text[position + 2..<position + length], as: UTF8.self)
      guard let unit = length == 2 ? letters[text[position + 1]] : UInt16(digits, radix: 16) else {
        throw JSONError(.invalidEscape, at: position)
      }
      units.append(unit)
      position += length
      unescaped = position
    }
    if String(validating: text[1..<position], as: UTF8.self) == nil {
      throw JSONError(.invalidUTF8, at: 1)
    }
    return (units, position + 1)
  }
}
