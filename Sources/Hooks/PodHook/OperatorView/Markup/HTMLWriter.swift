/// Writes HTML. Markup can only be what stands in the source; whatever is read at run time is text,
/// and escaped.
struct HTMLWriter {
  private(set) var bytes: [UInt8] = []

  /// The longest text that is written whole, in characters: an annotation may have 256 KiB.
  static let textLimit = 200

  init(reserving capacity: Int = 0) { bytes.reserveCapacity(capacity) }

  mutating func markup(_ markup: StaticString) {
    markup.withUTF8Buffer { bytes.append(contentsOf: $0) }
  }

  /// Writes a text for an element's content or an attribute in quotes; the end of a long one is left
  /// out.
  mutating func text(_ text: String, limit: Int = textLimit) {
    let end = text.unicodeScalars.index(
      text.startIndex, offsetBy: limit, limitedBy: text.endIndex)
    escape(text.unicodeScalars[..<(end ?? text.endIndex)])
    if let end, end < text.endIndex { escape("…".unicodeScalars[...]) }
  }

  private mutating func escape(_ text: Substring.UnicodeScalarView) {
    for scalar in text {
      switch scalar {
      case "&": markup("&amp;")
      case "<": markup("&lt;")
      case ">": markup("&gt;")
      case "\"": markup("&quot;")
      case "'": markup("&#39;")
      // No HTML can have these, escaped or not.
      case "\0"..."\u{8}", "\u{B}"..."\u{1F}", "\u{7F}"..."\u{9F}": markup("\u{FFFD}")
      default: bytes.append(contentsOf: UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter)
      }
    }
  }

  mutating func number(_ value: some BinaryInteger) { bytes.append(contentsOf: "\(value)".utf8) }

  /// Writes an element around what `body` writes.
  ///
  /// - Parameter attributes: nil: an attribute that is left out.
  mutating func element(
    _ name: StaticString, _ attributes: KeyValuePairs<StaticString, String?> = [:],
    _ body: (inout HTMLWriter) -> Void
  ) {
    open(name, attributes)
    body(&self)
    markup("</")
    markup(name)
    markup(">")
  }

  mutating func element(
    _ name: StaticString, _ attributes: KeyValuePairs<StaticString, String?>,
    _ content: String
  ) {
    element(name, attributes) { $0.text(content) }
  }

  mutating func element(_ name: StaticString, _ content: String) { element(name, [:], content) }

  /// Writes a start tag, for elements without an end.
  mutating func open(
    _ name: StaticString, _ attributes: KeyValuePairs<StaticString, String?> = [:]
  ) {
    markup("<")
    markup(name)
    for case (let attribute, let value?) in attributes {
      markup(" ")
      markup(attribute)
      markup("=\"")
      // A link that is cut leads elsewhere.
      text(value, limit: .max)
      markup("\"")
    }
    markup(">")
  }
}
