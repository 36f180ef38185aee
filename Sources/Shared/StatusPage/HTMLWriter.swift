import Core
import ServiceKit

/// Builds HTML. Markup must be a `StaticString`; all run-time text is escaped, which prevents XSS.
package struct HTMLWriter {
  package private(set) var bytes: [UInt8] = []

  /// The default limit for text, in Unicode scalars. An annotation can be as large as 256 KiB.
  package static let textLimit = 200

  package init(reserving capacity: Int = 0) { bytes.reserveCapacity(capacity) }

  package mutating func markup(_ markup: StaticString) {
    markup.withUTF8Buffer { bytes.append(contentsOf: $0) }
  }

  /// Writes escaped text for element content or a quoted attribute, truncated to `limit`.
  package mutating func text(_ text: String, limit: Int = textLimit) {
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
      // HTML does not allow these control characters, even as references.
      case "\0"..."\u{8}", "\u{B}"..."\u{1F}", "\u{7F}"..."\u{9F}": markup("\u{FFFD}")
      default: bytes.append(contentsOf: UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter)
      }
    }
  }

  package mutating func number(_ value: some BinaryInteger) {
    bytes.append(contentsOf: "\(value)".utf8)
  }

  /// Writes an element whose content `body` writes. Attributes with a `nil` value are omitted.
  package mutating func element(
    _ name: StaticString, _ attributes: KeyValuePairs<StaticString, String?> = [:],
    _ body: (inout HTMLWriter) -> Void
  ) {
    open(name, attributes)
    body(&self)
    markup("</")
    markup(name)
    markup(">")
  }

  package mutating func element(
    _ name: StaticString, _ attributes: KeyValuePairs<StaticString, String?>,
    _ content: String
  ) {
    element(name, attributes) { $0.text(content) }
  }

  package mutating func element(_ name: StaticString, _ content: String) {
    element(name, [:], content)
  }

  /// Writes a table's column headers.
  package mutating func tableHead(_ columns: [String]) {
    element("thead") { html in
      html.element("tr") { html in
        for column in columns { html.element("th", ["scope": "col"], column) }
      }
    }
  }

  /// Writes a large figure with its label, inside a `dl` of the page's header.
  package mutating func total(_ name: String, _ value: String, isHighlighted: Bool = false) {
    element("div", ["class": isHighlighted ? "highlight" : nil]) { html in
      html.element("dt", name)
      html.element("dd", value)
    }
  }

  /// Writes `text` with the exact time as its tooltip. `seconds` is Unix time.
  package mutating func time(_ seconds: Int, _ text: String) {
    let machine = RFC3339Timestamp.text(seconds: seconds, milliseconds: 0)
    let human = HumanFormat.timestamp(seconds)
    element("time", ["datetime": machine, "title": human], text)
  }

  /// Writes only a start tag.
  package mutating func open(
    _ name: StaticString, _ attributes: KeyValuePairs<StaticString, String?> = [:]
  ) {
    markup("<")
    markup(name)
    for case (let attribute, let value?) in attributes {
      markup(" ")
      markup(attribute)
      markup("=\"")
      // Never truncate attributes, which may be links.
      text(value, limit: .max)
      markup("\"")
    }
    markup(">")
  }
}
