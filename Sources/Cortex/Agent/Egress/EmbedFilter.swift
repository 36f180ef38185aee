import Core

/// Changes a streamed answer so that a front end loads nothing when it renders it. The URL of an image would
/// otherwise carry private text to any host.
///
/// Prose goes through ``FenceHazards`` and ``Markup``, line by line. Each code block is held until its end, and then
/// written at the top level as ``FencedCode``. A notice follows any code that was changed.
struct EmbedFilter: Sendable {
  private static let notice =
    "> Spaces or labels were inserted into the code above, so that showing it loads nothing.\n\n"
  /// The client chooses that text, and it is read on the event loop.
  private static let maximumEarlierBytes = 64 << 10
  /// Each line is compared with all of them.
  private static let maximumContainers = 32

  private var unfinishedLine: [UInt8] = []
  private var block: CodeBlock?
  private var hazards = FenceHazards()
  /// Whether the last line of the output is blank, as before the first one.
  private var followsBlankLine = true
  /// Whether the last line of the input was text, which an indented line would continue.
  private var isInParagraph = false
  /// The open quotations and list items of the input, outermost first.
  private var containers: [MarkdownLine.Container] = []
  /// How many of those have ended in the output, where a code block is at the top level.
  private var endedContainers = 0
  /// Whether the text before the answer may have left a block open, so that code is taken for prose.
  private var distrustsFences = false
  private var hasChangedCodeSpan = false

  /// - Parameter earlier: The text that a front end shows directly before the answer.
  init(after earlier: String = "") {
    distrustsFences =
      earlier.utf8.count > Self.maximumEarlierBytes || add(earlier) + finish() != earlier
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
    return exchange(&hasChangedCodeSpan, with: false) ? rest + "\n\n" + Self.notice : rest
  }

  /// Returns a part of a JSON text with the same values, and without any character that can begin markup.
  static func escaping(json: String) -> String {
    json.unicodeScalars.map {
      "<!&`~◁".unicodeScalars.contains($0)
        ? "\\u" + ("00" + String($0.value, radix: 16)).suffix(4) : String($0)
    }.joined()
  }

  /// Returns whole lines of a text that is only read, such as reasoning, as prose without code blocks.
  static func withoutBlocks(_ text: String) -> String {
    var hazards = FenceHazards()
    return Markup.disarmed(hazards.read(prose: text))
  }

  private mutating func filter(line bytes: [UInt8]) -> String {
    var line = MarkdownLine(bytes)
    var open = Array(containers.prefix { line.skip($0) })
    let continued = open.count
    switch continued == containers.count ? block?.read(line) : nil {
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
    block = CodeBlock(line, isInParagraph: continuesParagraph)
    let endsParagraph = line.indentation < 4 && (line.isBreak || line.endsHeading)
    isInParagraph = block == nil && !line.isBlank && !endsParagraph
    // A paragraph goes on without the markers of its containers.
    if !(continuesParagraph && isInParagraph) { containers = open }

    endedContainers = min(endedContainers, continued)
    let text = withoutEndedItems(bytes)
    guard block != nil else { return ended + prose(String(decoding: text, as: UTF8.self)) }
    let markers = text.dropLast(line.text.count).reversed().drop { $0 <= UInt8(ascii: " ") }
    let beginsItem = open[continued...].contains { $0 != .quotation }
    return ended
      + (beginsItem ? prose(String(decoding: markers.reversed(), as: UTF8.self) + "\n") : "")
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

  private mutating func prose(_ line: String) -> String {
    followsBlankLine = line.utf8.allSatisfy(" \n".utf8.contains)
    let safe = Markup.disarmed(hazards.read(prose: line))
    let parts = [line, safe].map {
      $0.utf8.split(separator: UInt8(ascii: "`"), omittingEmptySubsequences: false)
    }
    for (index, pair) in zip(parts[0], parts[1]).enumerated() where !index.isMultiple(of: 2) {
      if !pair.0.elementsEqual(pair.1) { hasChangedCodeSpan = true }
    }
    return safe
  }

  private mutating func endBlock() -> String {
    guard let block = block.take() else { return "" }
    var code = block.text
    if distrustsFences { code = Self.withoutBlocks(code) }
    let fenced = FencedCode(code, language: block.language)
    let isChanged = fenced.isChanged || !code.utf8.elementsEqual(block.text.utf8)
    let start = (followsBlankLine ? "" : "\n") + hazards.terminator(before: fenced.text)
    followsBlankLine = isChanged
    endedContainers = containers.count
    return start + fenced.text + (isChanged ? "\n" + Self.notice : "")
  }
}
