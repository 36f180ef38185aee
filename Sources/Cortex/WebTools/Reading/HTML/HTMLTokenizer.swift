/// Takes a page apart into tags and text as browsers do (https://html.spec.whatwg.org/#tokenization),
/// but for what no reader sees: comments, scripts, and tags that are not finished at the end.
///
/// Reads each byte a fixed number of times, whatever the page is.
struct HTMLTokenizer {
  enum Token {
    /// With its character references.
    case text(Range<Int>)
    case start(HTMLElement)
    case end(HTMLTag)
  }

  let page: [UInt8]
  /// In XML, elements can end themselves, and there is text in CDATA.
  let isXML: Bool
  var position = 0

  /// - Parameter page: in UTF-8, or any other encoding that has ASCII in it.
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

  /// Any other `<` is text.
  private func isMarkup(at index: Int) -> Bool {
    guard page[index] == UInt8(ascii: "<"), index + 1 < page.count else { return false }
    let next = page[index + 1]
    return next.isASCIILetter || "!?/".utf8.contains(next)
  }

  private mutating func skip(past byte: UInt8) {
    while position < page.count, page[position] != byte { position += 1 }
    position = min(position + 1, page.count)
  }

  /// - Returns: where it is, if it is text after all.
  private mutating func skipDeclaration() -> Range<Int>? {
    if has("<!--") {
      // `<!-->` and `<!--->` are whole.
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

  /// Whether this is next, in any case if it is in lower case.
  func has(_ text: StaticString) -> Bool {
    guard position + text.utf8CodeUnitCount <= page.count else { return false }
    return text.withUTF8Buffer { text in
      for index in text.indices {
        let byte = page[position + index]
        let isSame = byte == text[index] || byte.isASCIILetter && byte | 0x20 == text[index]
        if !isSame { return false }
      }
      return true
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
}
