import Core

/// Splits UTF-8 HTML into text and tags. It only moves forward, so it takes linear time on any
/// input. Names are in lower case, and character references are decoded.
struct HTMLTokenizer {
  enum Token {
    case text(String)
    case start(String, attributes: [String: String])
    case end(String)
    case title(String)
    /// A comment, a declaration, or an element without readable text.
    case skipped
  }

  private static let maximumAttributes = 64
  private static let skippedElements: Set = ["script", "style", "template", "svg", "iframe"]

  private var rest: ArraySlice<UInt8>

  init(_ html: ArraySlice<UInt8>) { rest = html }

  /// Returns the next token, or nil at the end.
  mutating func next() -> Token? {
    guard !rest.isEmpty else { return nil }
    guard skip("<") else {
      return .text(CharacterReference.decoding(read { $0 != UInt8(ascii: "<") }))
    }
    if skip("!") || skip("?") {
      read(through: rest.starts(with: "--".utf8) ? "-->" : ">")
      return .skipped
    }
    if skip("/") {
      let name = readName()
      read(through: ">")
      return .end(name)
    }
    return rest.first?.isASCIILetter == true ? readStartTag() : .text("<")
  }

  private mutating func readStartTag() -> Token {
    let name = readName()
    var attributes: [String: String] = [:]
    while !rest.isEmpty, !skip(">") {
      if skip("/>") { return .start(name, attributes: attributes) }
      if skip("/") { continue }
      let key = readName()
      let value = readValue()
      if attributes.count < Self.maximumAttributes {
        attributes[key] = CharacterReference.decoding(value, isAttribute: true)
      }
    }
    guard name == "title" || Self.skippedElements.contains(name) else {
      return .start(name, attributes: attributes)
    }
    let content = read(through: "</\(name)")
    read(through: ">")
    return name == "title" ? .title(CharacterReference.decoding(content)) : .skipped
  }

  /// Reads a tag or attribute name, and the whitespace after it.
  private mutating func readName() -> String {
    let name = read { !$0.isHTMLSpace && !"/>=".utf8.contains($0) }
    read(while: \.isHTMLSpace)
    return String(decoding: name, as: UTF8.self).lowercased()
  }

  private mutating func readValue() -> ArraySlice<UInt8> {
    guard skip("=") else { return [] }
    read(while: \.isHTMLSpace)
    if skip("\"") { return read(through: "\"") }
    if skip("'") { return read(through: "'") }
    return read { !$0.isHTMLSpace && $0 != UInt8(ascii: ">") }
  }

  /// Consumes `text` if it comes next, in either case. `text` must be in lower case.
  private mutating func skip(_ text: String) -> Bool {
    let isNext = rest.starts(with: text.utf8) { ($0.isASCIILetter ? $0 | 0x20 : $0) == $1 }
    if isNext { rest = rest.dropFirst(text.utf8.count) }
    return isNext
  }

  @discardableResult
  private mutating func read(while matches: (UInt8) -> Bool) -> ArraySlice<UInt8> {
    let bytes = rest.prefix(while: matches)
    rest = rest[bytes.endIndex...]
    return bytes
  }

  /// Returns the bytes before `terminator`, or all that remain if there is none.
  @discardableResult
  private mutating func read(through terminator: String) -> ArraySlice<UInt8> {
    let start = rest
    while !rest.isEmpty {
      if skip(terminator) { return start[..<(rest.startIndex - terminator.utf8.count)] }
      rest = rest.dropFirst()
    }
    return start
  }
}
