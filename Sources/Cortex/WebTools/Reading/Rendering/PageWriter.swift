import Core

/// The second of two passes that convert HTML to text for the model. It writes the region that
/// ``PageAnalysis`` chose as Markdown-like text, in the format of the browser's `AccessibleText`.
struct PageWriter: PageVisitor {
  /// What to undo when an element closes.
  struct ElementState {
    var landmark: Landmark?
    var endsLine = false
    var isIndented = false
    var isSingleLine = false
    var isList = false
    var isPreformatted = false
    var isTable = false
    /// The depth of the markup stack before this element, or nil if it added no markup.
    var markupDepth: Int?
  }

  private let page: [UInt8]
  private var links: LinkResolver
  private let scope: PageScope
  private let dataTables: Set<Int>

  private(set) var lines: LineBuffer
  /// The open inline markup, outermost first.
  private var markupStack: [InlineMarkup] = []
  /// The number of entries in `markupStack` whose opening text has been written.
  private var writtenMarkupCount = 0
  /// The output offset at which the last link or control ended.
  private var itemEnd = -1
  /// Greater than 0 inside elements that are written on one line.
  private var singleLineDepth = 0
  /// The next item number of each open list; nil for an unordered list.
  private var lists: [Int?] = []
  private var preformatted = (depth: 0, start: 0)
  private var isPreformatted: Bool { preformatted.depth > 0 }
  /// Whether each open table is a data table.
  private var tables: [Bool] = []
  private var row: TableRow?
  private var selectOptions: SelectOptions?
  private var depths = LandmarkDepths()
  /// The bytes of source text consumed, excluding whitespace.
  private(set) var consumedBytes = 0
  /// The element IDs to look for.
  private let anchors: Set<String>
  /// The output offset of the first element in the scope that has one of these IDs.
  private(set) var anchorOffset: Int?

  init(
    _ page: [UInt8], _ analysis: PageAnalysis, _ scope: PageScope, at address: WebAddress,
    limit: Int, anchors: Set<String>
  ) {
    self.anchors = anchors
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

  mutating func pass(_ element: HTMLElement) {
    guard anchorOffset == nil, !anchors.isEmpty, depths.isIn(scope) else { return }
    let names = [element[.id], element.tag == .a ? element[.name] : nil]
    if names.contains(where: { $0.map(anchors.contains) == true }) {
      anchorOffset = lines.bytes.count
    }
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
    case .pre, .listing:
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
    if let count = state.markupDepth { closeMarkup(to: count) }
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

  /// Cells of layout tables are only separated by spaces.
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
      consumedBytes += index - start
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

  /// A link with more text than this is assumed to lack its end tag.
  private static let maximumLinkBytes = 1000

  private mutating func beginMarkup(_ element: HTMLElement, _ state: inout ElementState) {
    guard let markup = markup(of: element) else { return }
    state.markupDepth = markupStack.count
    markupStack.append(markup)
    // Buttons go on one line at once. Links may wrap blocks, so they do only once text starts.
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
        emptyText: control("button", element))
    case .code, .kbd, .samp: return isPreformatted ? nil : InlineMarkup(start: "`", end: "`")
    case .q: return InlineMarkup(start: "“", end: "”")
    // Ruby text, which gives the pronunciation.
    case .rt: return InlineMarkup(start: "(", end: ")")
    case .sup: return InlineMarkup(start: "^", end: "", needsWord: true)
    case .sub: return InlineMarkup(start: "_", end: "", needsWord: true)
    default: return nil
    }
  }

  private mutating func link(_ element: HTMLElement) -> InlineMarkup? {
    guard element.has(.href) else { return nil }
    let name = (element[.ariaLabel] ?? element[.title] ?? "").collapsingWhitespace
    guard let target = element[.href].flatMap({ links.target(of: $0) }) else {
      return InlineMarkup(
        start: "[link \"", end: "\"]", isLink: true, isItem: true,
        emptyText: name.isEmpty ? "" : "[link \"\(name)\"]")
    }
    // Omit a link within the page if it has no label.
    let isBareAnchor = name.isEmpty && target.hasPrefix("#")
    return InlineMarkup(
      start: "[", end: "](\(target))", isLink: true, isItem: true,
      emptyText: isBareAnchor ? "" : "[\(name)](\(target))")
  }

  /// Writes pending cell separators and opening markup before text that starts with `byte`.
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

  /// Inserts a space between adjacent links or controls.
  private mutating func separateItem() {
    if itemEnd == lines.bytes.count, !lines.hasSpace { lines.space() }
  }

  /// Writes a self-contained item, such as an image or a form control.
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
        write(item: markup.emptyText)
        continue
      }
      writtenMarkupCount = markupStack.count
      if markup.isLink { singleLineDepth -= 1 }
      lines.finish(markup.end)
      if markup.isItem { itemEnd = lines.bytes.count }
      // Start a new line after a link that contained blocks.
      if markup.hasLineBreak { breakLine() }
    }
  }

  /// Handles a line break inside a link.
  private mutating func breakLink() {
    guard let link = markupStack[..<writtenMarkupCount].firstIndex(where: \.isLink) else { return }
    markupStack[link].hasLineBreak = true
    if lines.bytes.count - markupStack[link].position > Self.maximumLinkBytes {
      closeMarkup(to: link)
    }
  }

  // MARK: Images, frames and form controls

  private static let maximumNameBytes = 400
  private static let maximumValueBytes = 2000

  /// Writes an element that is represented by its attributes.
  private mutating func write(_ element: HTMLElement) {
    switch element.tag {
    case .img:
      let name = (element[.alt] ?? element[.ariaLabel] ?? "").collapsingWhitespace
      writeImage("image", name)
    case .svg, .canvas: writeImage("image", (element[.ariaLabel] ?? "").collapsingWhitespace)
    case .video, .audio:
      writeImage(
        "\(element.tag)", (element[.ariaLabel] ?? element[.title] ?? "").collapsingWhitespace)
    case .math:
      if let formula = element[.alttext], !formula.isEmpty {
        write(item: formula.collapsingWhitespace)
      }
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

  /// Inside a link or button, the image's name becomes the label.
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

  /// Omits unnamed frames, which rarely hold readable content.
  private mutating func writeFrame(_ element: HTMLElement) {
    let name = (element[.title] ?? (element.tag == .frame ? element[.name] : nil) ?? "")
      .collapsingWhitespace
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
      let name = (value.isEmpty ? element[.alt] ?? element[.ariaLabel] ?? type : value)
        .collapsingWhitespace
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

  /// Returns the quoted name with a leading space. A `<label>` is already part of the text.
  private func name(of element: HTMLElement) -> String {
    let name = element[.ariaLabel] ?? element[.placeholder] ?? element[.title] ?? ""
    return name.isEmpty
      ? "" : " \"\(name.collapsingWhitespace.prefix(bytes: Self.maximumNameBytes))\""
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

/// Markup around inline text. It is written only if the element contains text.
private struct InlineMarkup {
  let start: String
  let end: String
  /// Whether the content stays on one line once its text has started.
  var isLink = false
  /// Whether the element is self-contained, like a link or button.
  var isItem = false
  /// Whether `start` is written only when the text would otherwise join the previous word.
  var needsWord = false
  /// Written instead if the element has no text.
  var emptyText = ""
  /// The output offset at which the text starts.
  var position = 0
  /// Whether the element contained a line break.
  var hasLineBreak = false
}

extension UInt8 {
  /// Whether the byte is a letter, digit, sign or part of a non-ASCII character.
  fileprivate var isPartOfWord: Bool {
    isASCIILetter || isASCIIDigit || self == UInt8(ascii: "-") || self == UInt8(ascii: "+")
      || self >= 0x80
  }
}

/// Collects and formats the options of a `<select>`.
private struct SelectOptions {
  private static let maximumOptions = 30
  private static let maximumOptionBytes = 200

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
    var names = options.map { "\"\(CharacterReference.decoding($0[...]).collapsingWhitespace)\"" }
    let value = names.isEmpty ? "" : " = \(names[selected ?? 0])"
    if names.count > Self.maximumOptions { names[names.count - 1] = "…" }
    let all = names.isEmpty ? "" : " of " + names.joined(separator: ", ")
    return "[combobox\(name)\(value)\(all)\(states)]"
  }
}
