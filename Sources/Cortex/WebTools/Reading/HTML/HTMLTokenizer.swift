import Core

/// Splits HTML into tags and text (https://html.spec.whatwg.org/#tokenization). It skips comments
/// and an unfinished tag at the end.
///
/// It runs in linear time on any input. The gumbo parser is quadratic in nesting depth and cannot
/// be interrupted, so it is not used for untrusted pages.
struct HTMLTokenizer {
  enum Token {
    /// Text whose character references are not yet decoded.
    case text(Range<Int>)
    case start(HTMLElement)
    case end(HTMLTag)
  }

  /// No known tag or attribute has a longer name.
  fileprivate static let maximumNameLength = 12

  private let page: [UInt8]
  /// XML allows self-closing elements and CDATA sections.
  let isXML: Bool
  private var position = 0

  /// `page` is UTF-8 or another ASCII-compatible encoding.
  init(_ page: [UInt8], isXML: Bool = false) {
    self.page = page
    self.isXML = isXML
  }

  mutating func next() -> Token? {
    while position < page.count {
      let start = position
      while position < page.count, !isMarkup(at: position) { position += 1 }
      if position > start { return .text(start..<position) }
      switch page[position + 1] {
      case UInt8(ascii: "!"):
        if let text = skipDeclaration() { return .text(text) }
      case UInt8(ascii: "?"): skip(past: UInt8(ascii: ">"))
      case UInt8(ascii: "/"):
        if let tag = endTag() { return .end(tag) }
      default:
        if let element = startTag() { return .start(element) }
      }
    }
    return nil
  }

  /// Whether a tag, comment or declaration starts here. Any other `<` is text.
  private func isMarkup(at index: Int) -> Bool {
    guard page[index] == UInt8(ascii: "<"), index + 1 < page.count else { return false }
    let next = page[index + 1]
    return next.isASCIILetter || "!?/".utf8.contains(next)
  }

  private mutating func skip(past byte: UInt8) {
    while position < page.count, page[position] != byte { position += 1 }
    position = min(position + 1, page.count)
  }

  /// Skips a comment or declaration. Returns the content of a CDATA section.
  private mutating func skipDeclaration() -> Range<Int>? {
    if has("<!--") {
      // `<!-->` and `<!--->` are complete comments.
      position += 2
      while position < page.count, !has("-->"), !has("--!>") { position += 1 }
      skip(past: UInt8(ascii: ">"))
    } else if isXML, has("<![CDATA[") {
      let start = position + 9
      position = start
      while position < page.count, !has("]]>") { position += 1 }
      defer { position = min(position + 3, page.count) }
      return start..<position
    } else {
      skip(past: UInt8(ascii: ">"))
    }
    return nil
  }

  /// Whether the input continues with `text`. Its lower-case letters also match upper case.
  private func has(_ text: StaticString) -> Bool {
    guard position + text.utf8CodeUnitCount <= page.count else { return false }
    return text.withUTF8Buffer { text in
      zip(page[position...], text).allSatisfy { $0 == $1 || $0.asciiLowercased == $1 }
    }
  }

  private mutating func endTag() -> HTMLTag? {
    guard position + 2 < page.count, page[position + 2].isASCIILetter else {
      skip(past: UInt8(ascii: ">"))
      return nil
    }
    position += 2
    let tag = HTMLTag(name())
    var element = HTMLElement(tag, at: position, of: page)
    return readAttributes(of: &element) ? tag : nil
  }

  private mutating func startTag() -> HTMLElement? {
    let start = position
    position += 1
    var element = HTMLElement(HTMLTag(name()), at: start, of: page)
    guard readAttributes(of: &element) else { return nil }
    if element.tag.isRaw, !(isXML && element.isSelfClosing) {
      element.content = rawContent(of: element.tag)
    }
    return element
  }

  private mutating func name() -> ArraySlice<UInt8> {
    let start = position
    while position < page.count, !page[position].endsName { position += 1 }
    return page[start..<position]
  }

  // MARK: Attributes and raw text

  /// Reads to the end of the tag. Returns false if the input ends first.
  private mutating func readAttributes(of element: inout HTMLElement) -> Bool {
    while position < page.count {
      let byte = page[position]
      if byte == UInt8(ascii: ">") {
        element.isSelfClosing = page[position - 1] == UInt8(ascii: "/")
        position += 1
        return true
      }
      if byte.isHTMLSpace || byte == UInt8(ascii: "/") {
        position += 1
        continue
      }
      let start = position
      // A leading equals sign is part of the name.
      position += 1
      while position < page.count, !page[position].endsName, page[position] != UInt8(ascii: "=") {
        position += 1
      }
      let name = page[start..<position]
      let value = attributeValue()
      if let attribute = HTMLAttribute(rawValue: name.lowercasedName) {
        element.add(attribute, value)
      }
    }
    return false
  }

  private mutating func attributeValue() -> Range<Int> {
    skipSpace()
    guard position < page.count, page[position] == UInt8(ascii: "=") else {
      return position..<position
    }
    position += 1
    skipSpace()
    guard position < page.count else { return position..<position }
    let quote = page[position]
    if quote == UInt8(ascii: "\"") || quote == UInt8(ascii: "'") {
      position += 1
      let start = position
      while position < page.count, page[position] != quote { position += 1 }
      defer { position = min(position + 1, page.count) }
      return start..<position
    }
    let start = position
    while position < page.count, !page[position].isHTMLSpace, page[position] != UInt8(ascii: ">") {
      position += 1
    }
    return start..<position
  }

  private mutating func skipSpace() {
    while position < page.count, page[position].isHTMLSpace { position += 1 }
  }

  /// Returns the content up to the end tag or the end of the input, and consumes the end tag.
  private mutating func rawContent(of tag: HTMLTag) -> Range<Int> {
    let start = position
    // In `<!-- <script> </script> -->` within a script, the inner end tag does not close it.
    var isInComment = false
    var isInScript = false
    while position < page.count {
      if tag == .script, page[position] == UInt8(ascii: "<") || isInComment {
        if !isInComment, has("<!--") {
          isInComment = true
        } else if isInComment, has("-->") {
          isInComment = false
          isInScript = false
        } else if isInComment, !isInScript, hasTag("<script") {
          isInScript = true
        } else if isInScript, hasTag("</script") {
          isInScript = false
          position += 1
        }
      }
      if !isInScript, hasEndTag(of: tag) {
        let end = position
        var element = HTMLElement(tag, at: position, of: page)
        position += 2
        _ = name()
        _ = readAttributes(of: &element)
        return start..<end
      }
      position += 1
    }
    return start..<position
  }

  private func hasEndTag(of tag: HTMLTag) -> Bool {
    guard has("</") else { return false }
    let rest = page[(position + 2)...].prefix(Self.maximumNameLength + 1)
    return HTMLTag(rest.prefix { !$0.endsName }) == tag
  }

  /// Whether the input continues with `start`, followed by the end of a tag name.
  private func hasTag(_ start: StaticString) -> Bool {
    let end = position + start.utf8CodeUnitCount
    return has(start) && (end == page.count || page[end].endsName)
  }

}

extension ArraySlice<UInt8> {
  /// A tag or attribute name in lower case. An overlong name is empty, which avoids an allocation.
  var lowercasedName: String {
    guard count <= HTMLTokenizer.maximumNameLength else { return "" }
    return String(unsafeUninitializedCapacity: count) {
      $0.initialize(fromContentsOf: lazy.map(\.asciiLowercased))
    }
  }
}

extension UInt8 {
  var asciiLowercased: UInt8 { isASCIILetter ? self | 0x20 : self }
  var isHTMLSpace: Bool {
    self == 0x20 || self == 0x0a || self == 0x09 || self == 0x0d || self == 0x0c
  }

  /// Whether the byte ends a tag or attribute name.
  var endsName: Bool {
    isHTMLSpace || self == UInt8(ascii: ">") || self == UInt8(ascii: "/")
  }
}
