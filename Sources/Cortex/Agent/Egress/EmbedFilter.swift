import Core

/// Changes a streamed answer so that a front end loads nothing when it renders it. The URL of an image would
/// otherwise carry private text to any host.
///
/// Prose goes through ``ProseFilter``, line by line. Each code block is held until its end. It stays where it is if
/// every front end takes it for code, or if it would load nothing as prose. Otherwise it is written anew at the top
/// level, as ``FencedCode``. A notice follows a text in which anything was changed.
struct EmbedFilter: Sendable {
  static let notice =
    "> Spaces, or the labels or places of code blocks, were changed above, so that showing it loads nothing.\n"
  /// The client chooses that text, and it is read on the event loop.
  private static let maximumEarlierBytes = 64 << 10
  /// Each line is compared with all of them.
  private static let maximumContainers = 32

  private var unfinishedLine: [UInt8] = []
  private var block: CodeBlock?
  /// Whether the block's first line also begins a list item.
  private var blockBeginsItem = false
  private var prose = ProseFilter()
  /// Whether the last line of the output is blank, as before the first one.
  private var followsBlankLine = true
  /// Whether the last line of the input was text, which an indented line would continue.
  private var isInParagraph = false
  /// The open quotations and list items of the input, outermost first.
  private var containers: [MarkdownLine.Container] = []
  /// How many of those have ended in the output, where a code block was moved to the top level.
  private var endedContainers = 0
  /// Whether the lines since the last blank one have text, and then code that would load something as prose. An
  /// underline would make Open WebUI take them all for a heading.
  private var hasCodeInText = false
  private var isChanged = false

  /// - Parameter earlier: The text that a front end shows directly before the answer.
  init(after earlier: String = "") {
    if earlier.utf8.count > Self.maximumEarlierBytes || add(earlier) + finish() != earlier {
      prose.assumeTheWorst()
    }
    followsBlankLine = true
  }

  /// Returns what `text` completes, and keeps the rest.
  mutating func add(_ text: String) -> String {
    var output = ""
    for byte in text.utf8 {
      unfinishedLine.append(byte)
      if byte == UInt8(ascii: "\n") { output += filter(line: exchange(&unfinishedLine, with: [])) }
    }
    return output
  }

  /// Returns what `add` has kept, and ends an open code block.
  mutating func finish() -> String {
    let line = exchange(&unfinishedLine, with: [])
    let rest = (line.isEmpty ? "" : filter(line: line)) + endBlock()
    return exchange(&isChanged, with: false) ? rest + "\n\n" + Self.notice : rest
  }

  /// Returns a part of a JSON text with the same values, and without any character that can begin markup.
  static func escaping(json: String) -> String {
    json.unicodeScalars.map {
      "<!&`~◁".unicodeScalars.contains($0)
        ? "\\u" + ("00" + String($0.value, radix: 16)).suffix(4) : String($0)
    }.joined()
  }

  private mutating func filter(line bytes: [UInt8]) -> String {
    var line = MarkdownLine(bytes)
    var open = Array(containers.prefix { line.skip($0) })
    let continued = open.count
    switch continued == containers.count ? block?.read(line, written: bytes) : nil {
    case .content: return ""
    case .closingFence: return endBlock()
    case .outside, nil: break
    }
    let ended = endBlock()
    while open.count < Self.maximumContainers,
      let next = line.open(isInParagraph: isInParagraph && open == containers)
    {
      open.append(next)
    }
    let continuesParagraph = isInParagraph && open.count == continued
    block = CodeBlock(line, written: bytes, isInParagraph: continuesParagraph)
    blockBeginsItem = open[continued...].contains { $0 != .quotation }
    let endsParagraph = line.indentation < 4 && (line.isBreak || line.endsHeading)
    isInParagraph = block == nil && !line.isBlank && !endsParagraph
    // A paragraph goes on without the markers of its containers.
    if !(continuesParagraph && isInParagraph) { containers = open }
    endedContainers = min(endedContainers, continued)
    return block == nil ? ended + filter(prose: bytes) : ended
  }

  /// Removes the indentation of list items that have ended in the output, where it would make code.
  private func withoutEndedItems(_ bytes: [UInt8]) -> [UInt8] {
    guard endedContainers > 0 else { return bytes }
    var line = MarkdownLine(bytes)
    let quotations = containers.prefix(endedContainers).count { line.skip($0) && $0 == .quotation }
    let start =
      String(repeating: "> ", count: quotations) + String(repeating: " ", count: line.indentation)
    return Array(start.utf8) + line.text
  }

  private mutating func filter(prose bytes: [UInt8]) -> String {
    let line = String(decoding: withoutEndedItems(bytes), as: UTF8.self)
    let isBlank = line.utf8.allSatisfy(" \r\n".utf8.contains)
    if followsBlankLine, !isBlank, !PageEdits.beginsWithCitation(line) { hasCodeInText = false }
    followsBlankLine = isBlank
    let endsHeading = hasCodeInText && Markup.hasUnderline(line)
    if endsHeading { hasCodeInText = false }
    let safe = (endsHeading ? "\n" : "") + prose.filter(line)
    if !safe.utf8.elementsEqual(bytes) { isChanged = true }
    return safe
  }

  private mutating func endBlock() -> String {
    guard let block = block.take() else { return "" }
    let written = block.written(label: block.language)
    prose.note(block: written)
    if followsBlankLine { hasCodeInText = false }
    let output = (endedContainers == 0 ? inPlace(block) : nil) ?? moved(block)
    prose.noteEndOfBlock()
    if !output.utf8.elementsEqual(written.utf8) { isChanged = true }
    return output
  }

  /// Returns the block with its content as it was written, or nil if that could load something.
  private mutating func inPlace(_ block: CodeBlock) -> String? {
    let content = block.writtenContent
    let mayBeHeading = !followsBlankLine && Markup.hasUnderline(content)
    guard block.isWellFormed, !(mayBeHeading && hasCodeInText) else { return nil }
    let fenced = FencedCode(
      block.text, language: block.language, backticks: max(3, block.fence.count))
    let isCodeEverywhere = prose.isPredictable && block.hasUnambiguousFences && !mayBeHeading
    var asProse = prose
    let isHarmless = asProse.filter(content).utf8.elementsEqual(content.utf8)
    if isCodeEverywhere, fenced.hasGivenFence, !fenced.isChanged {
      if !followsBlankLine, !isHarmless { hasCodeInText = true }
    } else {
      guard isHarmless else { return nil }
      prose = asProse
      if mayBeHeading || !block.isAligned { prose.assumeTheWorst() }
    }
    followsBlankLine = block.endsWithBlankLine
    return block.written(label: fenced.label)
  }

  /// Returns the block at the top level, after a blank line.
  private mutating func moved(_ block: CodeBlock) -> String {
    let markers = block.prefix.reversed().drop { $0 <= UInt8(ascii: " ") }.reversed()
    let item = blockBeginsItem ? filter(prose: markers + [UInt8(ascii: "\n")]) : ""
    let code = prose.isPredictable ? block.text : prose.filter(block.text)
    let start = item + (followsBlankLine ? "" : "\n")
    followsBlankLine = false
    hasCodeInText = false
    endedContainers = containers.count
    return start + FencedCode(code, language: block.language).text
  }
}
