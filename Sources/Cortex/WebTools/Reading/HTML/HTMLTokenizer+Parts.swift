extension HTMLTokenizer {
  /// From behind the tag's name to behind its end.
  ///
  /// - Returns: false if the page ends in it.
  mutating func readAttributes(of element: inout HTMLElement) -> Bool {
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
      // An equals sign in front belongs to the name.
      position += 1
      while position < page.count, !page[position].endsName, page[position] != UInt8(ascii: "=") {
        position += 1
      }
      let name = page[start..<position]
      let value = attributeValue()
      if let attribute = HTMLAttribute(name) { element.add(attribute, value) }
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

  /// Up to its end tag, which is read too; without one it is the rest of the page.
  mutating func rawContent(of tag: HTMLTag) -> Range<Int> {
    let start = position
    /// A script in a comment in a script: `<!-- <script> </script> -->`. Its end tag is not the one.
    var isInComment = false
    var isInScript = false
    while position < page.count {
      if tag == .script {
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
      if !isInScript, page[position] == UInt8(ascii: "<"), isEnd(of: tag) {
        let end = position
        var element = HTMLElement(tag, at: position, of: page)
        position += 2 + "\(tag)".utf8.count
        _ = readAttributes(of: &element)
        return start..<end
      }
      position += 1
    }
    return start..<position
  }

  private func hasTag(_ start: StaticString) -> Bool {
    let end = position + start.utf8CodeUnitCount
    return has(start) && (end == page.count || page[end].endsName)
  }

  private func isEnd(of tag: HTMLTag) -> Bool {
    switch tag {
    case .iframe: hasTag("</iframe")
    case .noembed: hasTag("</noembed")
    case .noframes: hasTag("</noframes")
    case .noscript: hasTag("</noscript")
    case .script: hasTag("</script")
    case .style: hasTag("</style")
    case .textarea: hasTag("</textarea")
    case .title: hasTag("</title")
    case .xmp: hasTag("</xmp")
    default: false
    }
  }
}

extension UInt8 {
  var isASCIILetter: Bool { (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(self | 0x20) }
  var isASCIIDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
  var isHTMLSpace: Bool {
    self == 0x20 || self == 0x0a || self == 0x09 || self == 0x0d || self == 0x0c
  }

  /// Of a tag or an attribute.
  var endsName: Bool {
    isHTMLSpace || self == UInt8(ascii: ">") || self == UInt8(ascii: "/")
  }
}
