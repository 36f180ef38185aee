/// Writes a page as text that is close to Markdown, as `AccessibleText` of a browser's pages is.
struct PageWriter: PageVisitor {
  /// What was begun with an element.
  struct Mark {
    var part: PagePart?
    var endsLine = false
    var isIndented = false
    var isFlat = false
    var isList = false
    var isPreformatted = false
    var isTable = false
    /// How many were open before; nil: it has none.
    var brackets: Int?
  }

  let page: [UInt8]
  var links: PageLinks
  private let scope: PageScope
  private let dataTables: Set<Int>

  var lines: PageLines
  /// What is around the text, from the outermost.
  var brackets: [TextBracket] = []
  /// So many of them have text in them.
  var writtenBrackets = 0
  /// Where something in brackets has ended last.
  var itemEnd = -1
  /// In something that is written on one line, if more than 0.
  var flat = 0
  /// The numbers of the next items; nil: they have none.
  private var lists: [Int?] = []
  private var preformatted = (depth: 0, start: 0)
  var isPreformatted: Bool { preformatted.depth > 0 }
  /// Whether each open table has data.
  private var tables: [Bool] = []
  var row: TableRow?
  var choices: Choices?
  private var depths = PageDepths()
  /// Bytes of text that were written or did not matter, but for blanks.
  private(set) var read = 0

  init(
    _ page: [UInt8], _ survey: PageSurvey, _ scope: PageScope, at address: WebAddress, limit: Int
  ) {
    self.page = page
    links = PageLinks(address, base: survey.base)
    self.scope = scope
    dataTables = survey.dataTables
    lines = PageLines(limit: limit)
  }

  var isDone: Bool { lines.isFull }

  mutating func open(_ element: HTMLElement) -> Mark? {
    let part = PagePart(element)
    if scope != .everything, part == .surroundings { return nil }
    depths.open(part)
    var mark = Mark(part: part)
    guard depths.isIn(scope) else { return mark }
    if element.tag.isBlock || element.tag == .caption {
      breakLine()
      mark.endsLine = true
    }
    begin(element, &mark)
    return mark
  }

  private mutating func begin(_ element: HTMLElement, _ mark: inout Mark) {
    switch element.tag {
    case .br: breakLine()
    case .hr: if flat == 0 { lines.write("---".utf8) }
    case _ where element.tag.headingLevel != nil: beginHeading(element, &mark)
    case .ul, .menu, .dir: beginList(nil, &mark)
    case .ol: beginList(Int(element[.start] ?? "") ?? 1, &mark)
    case .li: beginItem(element, &mark)
    case .dd: mark.isIndented = flat == 0 && lines.indent("  ", marker: ": ")
    case .blockquote: mark.isIndented = flat == 0 && lines.indent("> ")
    case .pre, .listing:
      if preformatted.depth == 0 { preformatted.start = lines.bytes.count }
      preformatted.depth += 1
      mark.isPreformatted = true
    case .xmp: if let content = element.content { text(content) }
    case .table: beginTable(element, &mark)
    case .tr: beginRow()
    case .td, .th: beginCell(element, &mark)
    case .a, .button, .code, .kbd, .samp, .q, .rt, .sub, .sup: beginBracket(element, &mark)
    default: write(element)
    }
  }

  mutating func close(_ tag: HTMLTag, _ mark: Mark) {
    defer { depths.close(mark.part) }
    if let count = mark.brackets { closeBrackets(to: count) }
    if mark.isFlat { flat -= 1 }
    if tag == .tr { endRow() }
    if tag == .select { endChoices() }
    if mark.endsLine { breakLine() }
    if mark.isIndented { lines.outdent() }
    if mark.isList { lists.removeLast() }
    if mark.isPreformatted { preformatted.depth -= 1 }
    if mark.isTable { tables.removeLast() }
  }

  mutating func breakLine() {
    if flat > 0 { breakLink() }
    if flat > 0 { lines.space() } else { lines.endLine() }
  }

  private mutating func beginHeading(_ element: HTMLElement, _ mark: inout Mark) {
    guard flat == 0, let level = element.tag.headingLevel else { return }
    lines.leaveBlank()
    mark.isIndented = lines.indent("", marker: String(repeating: "#", count: level) + " ")
    mark.isFlat = true
    flat += 1
  }

  private mutating func beginList(_ number: Int?, _ mark: inout Mark) {
    lists.append(number)
    mark.isList = true
  }

  private mutating func beginItem(_ element: HTMLElement, _ mark: inout Mark) {
    guard flat == 0 else { return }
    var marker = "- "
    if let next = lists.last ?? nil {
      let number = Int(element[.value] ?? "") ?? next
      marker = "\(number). "
      lists[lists.count - 1] = number &+ 1
    }
    mark.isIndented = lines.indent("  ", marker: marker)
  }

  private mutating func beginTable(_ element: HTMLElement, _ mark: inout Mark) {
    tables.append(dataTables.contains(element.position))
    mark.isTable = true
  }

  private mutating func beginRow() {
    breakLine()
    if flat == 0, tables.last == true { row = TableRow() }
  }

  /// In other tables, cells are what stands side by side.
  private mutating func beginCell(_ element: HTMLElement, _ mark: inout Mark) {
    guard row != nil, flat == 0 else { return lines.space() }
    row?.begin(isHeader: element.tag == .th)
    lines.dropSpaces()
    mark.isFlat = true
    flat += 1
  }

  private mutating func endRow() {
    if flat == 0, let row {
      row.end(&lines)
      self.row = nil
    }
    breakLine()
  }

  mutating func text(_ range: Range<Int>) {
    guard depths.isIn(scope) else { return }
    if choices != nil {
      choices?.add(page[range])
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
        write(reference.scalar)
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
    guard preformatted.depth > 0, flat == 0 else { return lines.space() }
    switch byte {
    case UInt8(ascii: "\n"):
      if lines.isAtLineStart, lines.bytes.count > preformatted.start { lines.leaveBlank() }
      lines.endLine()
    case UInt8(ascii: "\t"): lines.exactSpace(4)
    case UInt8(ascii: " "): lines.exactSpace(1)
    default: break
    }
  }
}
