import Core
import CGumbo

/// An HTML character reference such as `&amp;`, `&#38;` or `&#x26;`
/// (https://html.spec.whatwg.org/#character-reference-state).
struct CharacterReference {
  /// Longer than any name in HTML5.
  private static let maximumNameLength = 32
  /// The most frequent references. They bypass the gumbo HTML parser, which is slower.
  private static let common = [
    "&amp;": "&", "&lt;": "<", "&gt;": ">", "&quot;": "\"", "&nbsp;": "\u{a0}",
  ]

  /// The decoded characters.
  let text: String
  /// The index after the consumed bytes.
  let end: Int

  /// Parses the reference whose ampersand is at `start`, or returns nil for a literal ampersand.
  /// Attributes have stricter rules, so that `?a=1&copy=2` stays intact.
  init?(_ page: ArraySlice<UInt8>, at start: Int, isAttribute: Bool = false) {
    let name = start + 1
    guard name < page.endIndex else { return nil }
    if page[name] == UInt8(ascii: "#") {
      self.init(number: page, at: name + 1)
    } else {
      self.init(name: page, at: name, isAttribute: isAttribute)
    }
  }

  private init?(number page: ArraySlice<UInt8>, at start: Int) {
    var index = start
    var radix = 10
    if index < page.endIndex, page[index] | 0x20 == UInt8(ascii: "x") {
      radix = 16
      index += 1
    }
    let firstDigit = index
    var number = 0
    while index < page.endIndex,
      let digit = Character(Unicode.Scalar(page[index])).hexDigitValue, digit < radix
    {
      // Saturate instead of overflowing.
      number = min(number, 0x11_0000) * radix + digit
      index += 1
    }
    guard index > firstDigit else { return nil }
    if index < page.endIndex, page[index] == UInt8(ascii: ";") { index += 1 }
    text = String(Self.scalar(number))
    end = index
  }

  /// The standard reads 0x80 to 0x9F as Windows-1252, and invalid code points as U+FFFD.
  private static func scalar(_ number: Int) -> Unicode.Scalar {
    if (0x80..<0xa0).contains(number) { return Windows1252.scalar(UInt8(number)) }
    return number == 0 ? "\u{fffd}" : Unicode.Scalar(number) ?? "\u{fffd}"
  }

  /// Decodes a name with gumbo, which has the table of HTML5 and knows which names need no semicolon.
  ///
  /// gumbo only ever sees a short run of letters and digits. Text after the name stays in `text`.
  private init?(name page: ArraySlice<UInt8>, at start: Int, isAttribute: Bool) {
    let name = page[start...].prefix(Self.maximumNameLength)
      .prefix { $0.isASCIILetter || $0.isASCIIDigit }
    guard name.count > 1 else { return nil }
    let hasTerminator = page[name.endIndex...].first.map { ";=".utf8.contains($0) } ?? false
    end = name.endIndex + (hasTerminator ? 1 : 0)
    let source = "&" + String(decoding: page[start..<end], as: UTF8.self)
    // In an attribute, `&name=` is a query parameter.
    if isAttribute, source.utf8.last == UInt8(ascii: "=") { return nil }
    text = Self.common[source] ?? Self.decode(source, isAttribute: isAttribute)
    if text == source { return nil }
  }

  private static func decode(_ source: String, isAttribute: Bool) -> String {
    guard let output = gumbo_parse("<body a='\(source)'>\(source)") else { return source }
    defer { withUnsafePointer(to: kGumboDefaultOptions) { gumbo_destroy_output($0, output) } }
    func element<T>(_ vector: GumboVector, _ index: Int, as type: T.Type) -> T? {
      index < vector.length ? vector.data[index]?.load(as: type) : nil
    }
    let html = output.pointee.root.pointee.v.element
    guard let body = element(html.children, 1, as: GumboNode.self)?.v.element else { return source }
    let text: UnsafePointer<CChar>? =
      isAttribute
      ? element(body.attributes, 0, as: GumboAttribute.self)?.value
      : element(body.children, 0, as: GumboNode.self)?.v.text.text
    return text.map { String(cString: $0) } ?? source
  }

  /// Decodes all references in the text and removes invisible characters.
  static func decoding(_ text: ArraySlice<UInt8>, isAttribute: Bool = false) -> String {
    var output: [UInt8] = []
    var index = text.startIndex
    while let ampersand = text[index...].firstIndex(of: UInt8(ascii: "&")) {
      output += text[index..<ampersand]
      if let reference = CharacterReference(text, at: ampersand, isAttribute: isAttribute) {
        output += reference.text.utf8
        index = reference.end
      } else {
        output.append(UInt8(ascii: "&"))
        index = ampersand + 1
      }
    }
    return String(decoding: output + text[index...], as: UTF8.self).withoutInvisibleCharacters
  }
}
