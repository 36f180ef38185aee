import Core

/// Signs around text. They are not there if the text is not.
struct TextBracket {
  let start: String
  let end: String
  /// What is in it is on one line from its text on.
  var isLink = false
  /// Stands for itself, and not for a part of a word.
  var isItem = false
  /// Only in front of what could be taken for a part of the word before.
  var needsWord = false
  /// Written if there is no text.
  var substitute = ""
  /// Where its text begins.
  var position = 0
  /// Lines have begun or ended in it.
  var hasLines = false
}

extension PageWriter {
  /// More than a link has in it: somebody has not ended it.
  private static let maximumLinkBytes = 1000

  mutating func beginBracket(_ element: HTMLElement, _ mark: inout Mark) {
    guard let bracket = bracket(of: element) else { return }
    mark.brackets = brackets.count
    brackets.append(bracket)
    // A link may have a part of the page in it; its line begins with its text.
    if element.tag == .button {
      mark.isFlat = true
      flat += 1
    }
  }

  private mutating func bracket(of element: HTMLElement) -> TextBracket? {
    switch element.tag {
    case .a: return link(element)
    case .button:
      return TextBracket(
        start: "[button \"", end: "\"\(states(of: element))]", isItem: true,
        substitute: control("button", element))
    case .code, .kbd, .samp: return isPreformatted ? nil : TextBracket(start: "`", end: "`")
    case .q: return TextBracket(start: "“", end: "”")
    // How Japanese words are read: above them on a page.
    case .rt: return TextBracket(start: "(", end: ")")
    case .sup: return TextBracket(start: "^", end: "", needsWord: true)
    case .sub: return TextBracket(start: "_", end: "", needsWord: true)
    default: return nil
    }
  }

  private mutating func link(_ element: HTMLElement) -> TextBracket? {
    guard element.has(.href) else { return nil }
    let name = (element[.ariaLabel] ?? element[.title] ?? "").onOneLine
    guard let target = element[.href].flatMap({ links.target(of: $0) }) else {
      return TextBracket(
        start: "[link \"", end: "\"]", isLink: true, isItem: true,
        substitute: name.isEmpty ? "" : "[link \"\(name)\"]")
    }
    // A place to go to that has no name is no link to read.
    let isPlace = name.isEmpty && target.hasPrefix("#")
    return TextBracket(
      start: "[", end: "](\(target))", isLink: true, isItem: true,
      substitute: isPlace ? "" : "[\(name)](\(target))")
  }

  /// Writes what is in front of a text that is about to be written.
  mutating func begin(with byte: UInt8) {
    row?.beginText(&lines)
    let pending = brackets[writtenBrackets...]
    if pending.contains(where: \.isItem) { separateItem() }
    let isInWord = !lines.hasSpace
    lines.begin()
    for index in pending.indices {
      let bracket = brackets[index]
      let isNeeded = !bracket.needsWord || isInWord && byte.isPartOfWord
      if isNeeded { lines.write(bracket.start.utf8) }
      brackets[index].position = lines.bytes.count
      if bracket.isLink { flat += 1 }
    }
    writtenBrackets = brackets.count
  }

  /// Things that stand beside each other.
  private mutating func separateItem() {
    if itemEnd == lines.bytes.count, !lines.hasSpace { lines.space() }
  }

  /// Writes something that stands for itself.
  mutating func write(item: String) {
    guard !item.isEmpty else { return }
    separateItem()
    begin(with: UInt8(ascii: "["))
    lines.write(item.utf8)
    itemEnd = lines.bytes.count
  }

  mutating func closeBrackets(to count: Int) {
    while brackets.count > count, let bracket = brackets.popLast() {
      guard writtenBrackets > brackets.count else {
        write(item: bracket.substitute)
        continue
      }
      writtenBrackets = brackets.count
      if bracket.isLink { flat -= 1 }
      lines.finish(bracket.end)
      if bracket.isItem { itemEnd = lines.bytes.count }
      // What is behind a link that is a part of the page of its own begins a line.
      if bracket.hasLines { breakLine() }
    }
  }

  /// Where a line would begin or end in a link.
  mutating func breakLink() {
    guard let link = brackets[..<writtenBrackets].firstIndex(where: \.isLink) else { return }
    brackets[link].hasLines = true
    if lines.bytes.count - brackets[link].position > Self.maximumLinkBytes {
      closeBrackets(to: link)
    }
  }
}

extension UInt8 {
  /// A letter, a digit or a sign in front of one.
  fileprivate var isPartOfWord: Bool {
    isASCIILetter || isASCIIDigit || self == UInt8(ascii: "-") || self == UInt8(ascii: "+")
      || self >= 0x80
  }
}
