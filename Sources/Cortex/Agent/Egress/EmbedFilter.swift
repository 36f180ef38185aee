import Core

/// Changes a streamed answer so that a front end loads nothing when it renders it. The URL of an image would
/// otherwise carry private text to any host.
///
/// Prose goes through ``Markup``, line by line. Each code block is held until its end, and then written unchanged, at
/// the top level and between fences that no line of it can close. Once ``FenceHazards`` finds that a parser could still
/// take code for prose, code goes through ``Markup`` too. A notice follows any code that was changed.
struct EmbedFilter: Sendable {
  private static let notice =
    "> Spaces or labels were inserted into the code above, so that showing it loads nothing.\n\n"
  /// The client chooses that text, and it is read on the event loop.
  private static let maximumEarlierBytes = 64 << 10

  private var unfinishedLine: [UInt8] = []
  private var block: CodeBlock?
  private var hazards = FenceHazards()
  /// Whether the last line of the output is blank, as before the first one.
  private var followsBlankLine = true
  private var isInList = false
  private var hasChangedCodeSpan = false

  /// - Parameter earlier: The text that a front end shows directly before the answer.
  init(after earlier: String = "") {
    let isKnown =
      earlier.utf8.count <= Self.maximumEarlierBytes && add(earlier) + finish() == earlier
    if !isKnown { hazards.isAmbiguous = true }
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

  private mutating func filter(line: [UInt8]) -> String {
    switch block?.read(line) {
    case .content: return ""
    case .closingFence: return endBlock()
    case .outside: return endBlock() + filter(line: line)
    case nil: break
    }
    if let marker = CodeBlock.listMarker(in: line) {
      isInList = true
      if let opened = CodeBlock(fencedBy: line) {
        block = opened
        return prose(String(decoding: marker, as: UTF8.self) + "\n")
      }
    }
    block =
      CodeBlock(fencedBy: line) ?? (followsBlankLine && !isInList ? CodeBlock(indented: line) : nil)
    guard block == nil else { return "" }
    if line[0] > UInt8(ascii: " "), CodeBlock.listMarker(in: line) == nil, followsBlankLine {
      isInList = false
    }
    return prose(String(decoding: line, as: UTF8.self))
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
    var code = hazards.read(code: block.text)
    if hazards.isAmbiguous { code = Markup.disarmed(code) }
    let longest = code.utf8.split { $0 != UInt8(ascii: "`") }.map(\.count).max() ?? 0
    let fence = String(repeating: "`", count: max(3, longest + 1))
    let isDisplayed =
      block.language.isEmpty || Markup.displayedLanguages.contains(block.language.lowercased())
    let isChanged = !code.utf8.elementsEqual(block.text.utf8)
    let start = (followsBlankLine ? "" : "\n") + fence + (isDisplayed ? block.language : "text")
    followsBlankLine = isChanged
    return "\(start)\n\(code)\(fence)\n" + (isChanged ? "\n" + Self.notice : "")
  }
}
