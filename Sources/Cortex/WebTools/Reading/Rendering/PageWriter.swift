import Core

/// Writes a page as text that is close to Markdown, as `AccessibleText` of a browser's pages is.
struct PageWriter: PageVisitor {
  /// What was begun with an element.
  struct ElementState {
    var landmark: Landmark?
    var endsLine = false
    var isIndented = false
    var isSingleLine = false
    var isList = false
    var isPreformatted = false
    var isTable = false
    /// How many were open before; nil: it has none.
    var markupStack: Int?
  }

  private let page: [UInt8]
  private var links: LinkResolver
  private let scope: PageScope
  private let dataTables: Set<Int>

  private(set) var lines: LineBuffer
  /// What is around the text, from the outermost.
  private var markupStack: [InlineMarkup] = []
  /// So many of them have text in them.
  private var writtenMarkupCount = 0
  /// Where something in brackets has ended last.
  private var itemEnd = -1
  /// In something that is written on one line, if more than 0.
  private var singleLineDepth = 0
  /// The numbers of the next items; nil: they have none.
  private var lists: [Int?] = []
  private var preformatted = (depth: 0, start: 0)
  private var isPreformatted: Bool { preformatted.depth > 0 }
  /// Whether each open table has data.
  private var tables: [Bool] = []
  private var row: TableRow?
  private var selectOptions: SelectOptions?
  private var depths = LandmarkDepths()
  /// Bytes of text that were written or did not matter, but for blanks.
  private(set) var read = 0

  init(
    _ page: [UInt8], _ analysis: PageAnalysis, _ scope: PageScope, at address: WebAddress,
    limit: Int
  ) {
    self.page = page
    links = LinkResolver(address, base: analysis.base)
    self.scope = scope
    dataTables = analysis.dataTables
    lines = LineBuffer(limit: limit)
  }

  var isDone: Bool { lines.isFull }

  mutating func open(_ element: HTMLElement) -> ElementState? {
    let landmark = Landmark(element)
    if scope != .everything, landmark == .boilerplate { return nil }
    depths.open(landmark)
    var state = ElementState(landmark: landmark)
    guard depths.isIn(scope) else { return state }
    if element.tag.isBlock || element.tag == .caption {
      breakLine()
      state.endsLine = true
    }
    begin(element, &state)
    return state
  }

  private mutating func begin(_ element: HTMLElement, _ state: inout ElementState) {
    switch element.tag {
    case .br: breakLine()
    case .hr: if singleLineDepth == 0 { lines.write("---".utf8) }
    case _ where element.tag.headingLevel != nil: beginHeading(element, &state)
    case .ul, .menu, .dir: beginList(nil, &state)
    case .ol: beginList(Int(element[.start] ?? "") ?? 1, &state)
    case .li: beginItem(element, &state)
    case .dd: state.isIndented = singleLineDepth == 0 && lines.indent("  ", marker: ": ")
    case .blockquote: state.isIndented = singleLineDepth == 0 && lines.indent("> ")
    case .pre, .toolCache:
      if preformatted.depth == 0 { preformatted.start = lines.bytes.count }
      preformatted.depth += 1
      state.isPreformatted = true
    case .xmp: if let content = element.content { text(content) }
    case .table: beginTable(element, &state)
    case .tr: beginRow()
    case .td, .th: beginCell(element, &state)
    case .a, .button, .code, .kbd, .samp, .q, .rt, .sub, .sup: beginMarkup(element, &state)
    default: write(element)
    }
  }

  mutating func close(_ tag: HTMLTag, _ state: ElementState) {
    defer { depths.close(state.landmark) }
    if let count = state.markupStack { closeMarkup(to: count) }
    if state.isSingleLine { singleLineDepth -= 1 }
    if tag == .tr { endRow() }
    if tag == .select { endSelect() }
    if state.endsLine { breakLine() }
    if state.isIndented { lines.outdent() }
    if state.isList { lists.removeLast() }
    if state.isPreformatted { preformatted.depth -= 1 }
    if state.isTable { tables.removeLast() }
  }

  private mutating func breakLine() {
    if singleLineDepth > 0 { breakLink() }
    if singleLineDepth > 0 { lines.space() } else { lines.endLine() }
  }

  private mutating func beginHeading(_ element: HTMLElement, _ state: inout ElementState) {
    guard singleLineDepth == 0, let level = element.tag.headingLevel else { return }
    lines.insertBlankLine()
    state.isIndented = lines.indent("", marker: String(repeating: "#", count: level) + " ")
    state.isSingleLine = true
    singleLineDepth += 1
  }

  private mutating func beginList(_ number: Int?, _ state: inout ElementState) {
    lists.append(number)
    state.isList = true
  }

  private mutating func beginItem(_ element: HTMLElement, _ state: inout ElementState) {
    guard singleLineDepth == 0 else { return }
    var marker = "- "
    if let next = lists.last ?? nil {
      let number = Int(element[.value] ?? "") ?? next
      marker = "\(number). "
      lists[lists.count - 1] = number &+ 1
    }
    state.isIndented = lines.indent("  ", marker: marker)
  }

  private mutating func beginTable(_ element: HTMLElement, _ state: inout ElementState) {
    tables.append(dataTables.contains(element.position))
    state.isTable = true
  }

  private mutating func beginRow() {
    breakLine()
    if singleLineDepth == 0, tables.last == true { row = TableRow() }
  }

  /// In other tables, cells are what stands side by side.
  private mutating func beginCell(_ element: HTMLElement, _ state: inout ElementState) {
    guard row != nil, singleLineDepth == 0 else { return lines.space() }
    row?.begin(isHeader: element.tag == .th)
    lines.dropSpaces()
    state.isSingleLine = true
    singleLineDepth += 1
  }

  private mutating func endRow() {
    if singleLineDepth == 0, let row {
      row.end(&lines)
      self.row = nil
    }
    breakLine()
  }

  mutating func text(_ range: Range<Int>) {
    guard depths.isIn(scope) else { return }
    if selectOptions != nil {
      selectOptions?.add(page[range])
      return
    }
    let text = page[range]
    var index = range.lowerBound
    while index < range.upperBound, !lines.isFull {
      let start = index
      let byte = page[index]
      if byte.isHTMLSpace {
        index += 1
        space(byte)
        continue
      }
      if byte == UInt8(ascii: "&"), let reference = CharacterReference(text, at: index) {
        for scalar in reference.text.unicodeScalars { write(scalar) }
        index = reference.end
      } else if let invisible = text.invisibleScalar(at: index) {
        if invisible.isSpace { lines.space() }
        index += invisible.length
      } else {
        begin(with: byte)
        index += lines.write(text[index..<text.endOfPlainText(from: index)])
      }
      read += index - start
    }
  }

  private mutating func write(_ scalar: Unicode.Scalar) {
    let bytes = Array(String(scalar).utf8)
    if bytes[0].isHTMLSpace { return lines.space() }
    if let invisible = bytes[...].invisibleScalar(at: 0) {
      if invisible.isSpace { lines.space() }
    } else {
      begin(with: bytes[0])
      lines.write(bytes)
    }
  }

  private mutating func space(_ byte: UInt8) {
    guard preformatted.depth > 0, singleLineDepth == 0 else { return lines.space() }
    switch byte {
    case UInt8(ascii: "\n"):
      if lines.isAtLineStart, lines.bytes.count > preformatted.start { lines.insertBlankLine() }
      lines.endLine()
    case UInt8(ascii: "\t"): lines.exactSpace(4)
    case UInt8(ascii: " "): lines.exactSpace(1)
    default: break
    }
  }

  // MARK: Links and other inline markup

  /// More than a link has in it: somebody has not ended it.
  private static let maximumLinkBytes = 1000

  private mutating func beginMarkup(_ element: HTMLElement, _ state: inout ElementState) {
    guard let markup = markup(of: element) else { return }
    state.markupStack = markupStack.count
    markupStack.append(markup)
    // A link may have a part of the page in it; its line begins with its text.
    if element.tag == .button {
      state.isSingleLine = true
      singleLineDepth += 1
    }
  }

  private mutating func markup(of element: HTMLElement) -> InlineMarkup? {
    switch element.tag {
    case .a: return link(element)
    case .button:
      return InlineMarkup(
        start: "[button \"", end: "\"\(states(of: element))]", isItem: true,
        substitute: control("button", element))
    case .code, .kbd, .samp: return isPreformatted ? nil : InlineMarkup(start: "`", end: "`")
    case .q: return InlineMarkup(start: "“", end: "”")
    // How Japanese words are read: above them on a page.
    case .rt: return InlineMarkup(start: "(", end: ")")
    case .sup: return InlineMarkup(start: "^", end: "", needsWord: true)
    case .sub: return InlineMarkup(start: "_", end: "", needsWord: true)
    default: return nil
    }
  }

  private mutating func link(_ element: HTMLElement) -> InlineMarkup? {
    guard element.has(.href) else { return nil }
    let name = (element[.ariaLabel] ?? element[.title] ?? "").onOneLine
    guard let target = element[.href].flatMap({ links.target(of: $0) }) else {
      return InlineMarkup(
        start: "[link \"", end: "\"]", isLink: true, isItem: true,
        substitute: name.isEmpty ? "" : "[link \"\(name)\"]")
    }
    // A place to go to that has no name is no link to read.
    let isPlace = name.isEmpty && target.hasPrefix("#")
    return InlineMarkup(
      start: "[", end: "](\(target))", isLink: true, isItem: true,
      substitute: isPlace ? "" : "[\(name)](\(target))")
  }

  /// Writes what is in front of a text that is about to be written.
  private mutating func begin(with byte: UInt8) {
    row?.beginText(&lines)
    let pending = markupStack[writtenMarkupCount...]
    if pending.contains(where: \.isItem) { separateItem() }
    let isInWord = !lines.hasSpace
    lines.begin()
    for index in pending.indices {
      let markup = markupStack[index]
      let isNeeded = !markup.needsWord || isInWord && byte.isPartOfWord
      if isNeeded { lines.write(markup.start.utf8) }
      markupStack[index].position = lines.bytes.count
      if markup.isLink { singleLineDepth += 1 }
    }
    writtenMarkupCount = markupStack.count
  }

  /// Things that stand beside each other.
  private mutating func separateItem() {
    if itemEnd == lines.bytes.count, !lines.hasSpace { lines.space() }
  }

  /// Writes something that stands for itself.
  private mutating func write(item: String) {
    guard !item.isEmpty else { return }
    separateItem()
    begin(with: UInt8(ascii: "["))
    lines.write(item.utf8)
    itemEnd = lines.bytes.count
  }

  private mutating func closeMarkup(to count: Int) {
    while markupStack.count > count, let markup = markupStack.popLast() {
      guard writtenMarkupCount > markupStack.count else {
        write(item: markup.substitute)
        continue
      }
      writtenMarkupCount = markupStack.count
      if markup.isLink { singleLineDepth -= 1 }
      lines.finish(markup.end)
      if markup.isItem { itemEnd = lines.bytes.count }
      // What is behind a link that is a part of the page of its own begins a line.
      if markup.hasLines { breakLine() }
    }
  }

  /// Where a line would begin or end in a link.
  private mutating func breakLink() {
    guard let link = markupStack[..<writtenMarkupCount].firstIndex(where: \.isLink) else { return }
    markupStack[link].hasLines = true
    if lines.bytes.count - markupStack[link].position > Self.maximumLinkBytes {
      closeMarkup(to: link)
    }
  }

  // MARK: Images, frames and form controls

  private static let maximumNameBytes = 400
  private static let maximumValueBytes = 2000

  /// Writes what has no text in it.
  private mutating func write(_ element: HTMLElement) {
    switch element.tag {
    case .img:
      let name = (element[.alt] ?? element[.ariaLabel] ?? "").onOneLine
      writeImage("image", name)
    case .svg, .canvas: writeImage("image", (element[.ariaLabel] ?? "").onOneLine)
    case .video, .audio:
      writeImage("\(element.tag)", (element[.ariaLabel] ?? element[.title] ?? "").onOneLine)
    case .math:
      if let formula = element[.alttext], !formula.isEmpty { write(item: formula.onOneLine) }
    case .iframe, .frame: writeFrame(element)
    case .input: write(item: input(element))
    case .textarea:
      let content = element.content.map { page[$0.prefix(Self.maximumValueBytes)] } ?? []
      write(item: control("textbox", element, value: CharacterReference.decoding(content)))
    case .select:
      selectOptions = SelectOptions(name: name(of: element), states: states(of: element))
    case .option: selectOptions?.beginOption(isSelected: element.has(.selected))
    default: break
    }
  }

  private mutating func endSelect() {
    let text = selectOptions?.text
    selectOptions = nil
    if let text { write(item: text) }
  }

  /// In a link or a button it is their name.
  private mutating func writeImage(_ kind: String, _ name: String) {
    guard !name.isEmpty else { return }
    let short = name.prefix(bytes: Self.maximumNameBytes)
    if markupStack.contains(where: \.isItem) {
      begin(with: UInt8(ascii: "a"))
      lines.write(short.utf8)
    } else {
      write(item: "[\(kind) \"\(short)\"]")
    }
  }

  /// Those without a name are there for other things than reading.
  private mutating func writeFrame(_ element: HTMLElement) {
    let name = (element[.title] ?? (element.tag == .frame ? element[.name] : nil) ?? "").onOneLine
    guard !name.isEmpty, let target = element[.src].flatMap({ links.target(of: $0) }) else {
      return
    }
    breakLine()
    write(item: "[frame \"\(name)\"](\(target))")
    breakLine()
  }

  private func input(_ element: HTMLElement) -> String {
    let type = element.keyword(.type)
    let value = element[.value] ?? ""
    switch type {
    case "hidden": return ""
    case "submit", "reset", "button", "image":
      let name = (value.isEmpty ? element[.alt] ?? element[.ariaLabel] ?? type : value).onOneLine
      return "[button \"\(name)\"\(states(of: element))]"
    case "checkbox", "radio", "file", "color": return control(type, element)
    case "password": return control("textbox", element)
    case "range": return control("slider", element, value: value)
    case "number": return control("spinbutton", element, value: value)
    case "search": return control("searchbox", element, value: value)
    default: return control("textbox", element, value: value)
    }
  }

  private func control(_ kind: String, _ element: HTMLElement, value: String = "") -> String {
    let value = value.prefix(bytes: Self.maximumValueBytes).replacing("\n", with: "\\n")
    return "[\(kind)\(name(of: element))\(value.isEmpty ? "" : " = \"\(value)\"")"
      + "\(states(of: element))]"
  }

  /// With a blank in front. What stands beside a field is text already.
  private func name(of element: HTMLElement) -> String {
    let name = element[.ariaLabel] ?? element[.placeholder] ?? element[.title] ?? ""
    return name.isEmpty ? "" : " \"\(name.onOneLine.prefix(bytes: Self.maximumNameBytes))\""
  }

  private func states(of element: HTMLElement) -> String {
    var states = ""
    if element.has(.checked) { states += " checked" }
    if element.has(.disabled) { states += " disabled" }
    if element.has(.readonly) { states += " readonly" }
    if element.has(.required) { states += " required" }
    return states
  }
}

/// Signs around text. They are not there if the text is not.
private struct InlineMarkup {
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

extension UInt8 {
  /// A letter, a digit or a sign in front of one.
  fileprivate var isPartOfWord: Bool {
    isASCIILetter || isASCIIDigit || self == UInt8(ascii: "-") || self == UInt8(ascii: "+")
      || self >= 0x80
  }
}

/// What a list has to choose from.
private struct SelectOptions {
  private static let maximumOptions = 30
  private static let maximumOptionBytes = 200

  /// What is written in front.
  let name: String
  private let states: String
  private var options: [[UInt8]] = []
  private var selected: Int?

  init(name: String, states: String) {
    self.name = name
    self.states = states
  }

  mutating func beginOption(isSelected: Bool) {
    guard options.count <= Self.maximumOptions else { return }
    options.append([])
    if isSelected { selected = options.count - 1 }
  }

  mutating func add(_ text: ArraySlice<UInt8>) {
    guard let last = options.indices.last, last < Self.maximumOptions else { return }
    options[last] += text.prefix(Self.maximumOptionBytes - options[last].count)
  }

  var text: String {
    var names = options.map { "\"\(CharacterReference.decoding($0[...]).onOneLine)\"" }
    let value = names.isEmpty ? "" : " = \(names[selected ?? 0])"
    if names.count > Self.maximumOptions { names[names.count - 1] = "…" }
    let all = names.isEmpty ? "" : " of " + names.joined(separator: ", ")
    return "[combobox\(name)\(value)\(all)\(states)]"
  }
}
