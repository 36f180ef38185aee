import Core
import LLMProtocols

/// Inserts a space into each image and each loading tag of prose, line by line. All other text stays as it is.
///
/// It also notes whatever could make a front end take a later code block for prose.
struct ProseFilter: Sendable {
  /// In Open WebUI 0.12, each of these runs up to the first occurrence of its end, even across a fence.
  private static let constructs: [(start: String, end: String)] = [
    ("$$", "$$"), ("\\[", "\\]"), ("\\begin{equation}", "\\end{equation}"), (":::", ":::"),
  ]
  /// Open WebUI replaces the first two with tags. The third begins a preview in LibreChat.
  private static let directives = [("{", "{video_"), ("{", "{html_"), ("::", "artifact>")]
  /// After each of these, Markdown passes the rest of a paragraph or more to the browser as it is.
  private static let rawStarts = ["!", "?", "pre", "code", "kbd", "textarea"]

  /// Whether every front end still agrees with CommonMark on what is code, and on what is a tag.
  private(set) var isPredictable = true
  private var escapesAllFences = false
  /// What would end a construct that prose may have begun.
  private var ends: Set<String> = []
  /// Whether a `[` is open, which `]:` would make the label of a link.
  private var hasOpenLabel = false
  /// Whether a link definition may go on with its URL or its title.
  private var followsLabel = false
  /// Whether only blank lines have followed the last code block.
  private var followsBlock = false

  /// Returns whole lines of a text that is only read, such as reasoning, without code blocks.
  static func withoutBlocks(_ text: String) -> String {
    var filter = ProseFilter()
    filter.isPredictable = false
    filter.escapesAllFences = true
    return filter.filter(text)
  }

  /// Stops relying on how front ends read the rest of the answer.
  mutating func assumeTheWorst() { isPredictable = false }

  /// Notes a code block, which may end something that prose has begun.
  mutating func note(block: String) {
    if followsLabel { isPredictable = false }
    let hazards = ends.union(hasOpenLabel ? ["]:"] : [])
    guard !hazards.isEmpty else { return }
    for text in PageEdits.variants(of: block) where hazards.contains(where: text.containsBytes) {
      isPredictable = false
    }
  }

  /// Notes that a closing fence is the last line so far.
  mutating func noteEndOfBlock() { followsBlock = true }

  /// Returns whole lines in a form that loads nothing.
  mutating func filter(_ text: String) -> String {
    let lines = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    return lines.enumerated().map { index, line in
      // What follows the last line feed is no blank line.
      index == lines.count - 1 && line.isEmpty ? "" : filter(line: String(Substring(line)))
    }.joined(separator: "\n")
  }

  private mutating func filter(line original: String) -> String {
    var line = Markup.withoutNulls(original)
    let variants = PageEdits.variants(of: line)
    for mark in "`~".unicodeScalars
    where variants.contains(where: { !Markup.fences(of: mark, in: $0).isEmpty }) {
      isPredictable = false
      if escapesAllFences || variants.contains(where: { Self.labelsPreview($0, after: mark) }) {
        line = line.unicodeScalars.map { $0 == mark ? "\\\($0)" : "\($0)" }.joined()
      }
    }
    let isBlank = line.utf8.allSatisfy(" \t\r".utf8.contains)
    followsLabel = (followsLabel && !isBlank) || PageEdits.beginsWithCitation(line)
    defer { followsBlock = followsBlock && isBlank }
    for variant in variants {
      ends.formUnion(Self.constructs.filter { variant.containsBytes(of: $0.start) }.map(\.end))
      if variant.containsBytes(of: "]:") { followsLabel = true }
      if followsLabel, Self.mayBeginTitle(variant) { isPredictable = false }
    }
    hasOpenLabel = variants.contains(where: leavesLabelOpen)
    return disarmed(Markup.separating(Self.directives + PageEdits.tags, in: line + "\n"))
  }

  /// - Parameter line: With its line feed, which the result lacks.
  private mutating func disarmed(_ line: String) -> String {
    var output: [Unicode.Scalar] = []
    var rest = Array(line.unicodeScalars)[...]
    // Whether what precedes may be only the markers of lists and quotations.
    var mayBeginBlock = true
    while rest.count > 1, let scalar = rest.popFirst() {
      let needsSpace =
        switch scalar {
        case "!": Markup.continuesImage(rest)
        case "&": Markup.continuesExclamationMark(rest)
        case "<": readTag(rest, mayBeginBlock: mayBeginBlock)
        case "[": readCitation(rest, after: output)
        default: false
        }
      output += needsSpace ? [scalar, " "] : [scalar]
      if scalar.isASCIILetter || scalar == "`" { mayBeginBlock = false }
      // A block can also follow the box of a task, and a formula.
      if "\r]}$".unicodeScalars.contains(scalar) { mayBeginBlock = true }
    }
    return String(String.UnicodeScalarView(output))
  }

  /// Returns whether the `<` before `text` needs a space.
  private mutating func readTag(_ text: Markup.Text, mayBeginBlock: Bool) -> Bool {
    if Markup.continuesLoadingTag(text, isRaw: mayBeginBlock || !isPredictable) { return true }
    let name = text.dropFirst(text.first == "/" ? 1 : 0)
    guard name.first?.isASCIILetter == true || "!?".unicodeScalars.contains(text.first ?? " ")
    else { return false }
    let beginsBlock = mayBeginBlock && !Markup.isAutolink(text)
    // An end tag without its `>` can take a blank line for its own.
    let isUnfinishedEndTag = text.first == "/" && name.first { !$0.isInName } != ">"
    let isRawStart = Self.rawStarts.contains { Markup.starts(text, with: $0) }
    if beginsBlock || isUnfinishedEndTag || isRawStart { isPredictable = false }
    return false
  }

  /// Returns whether the `[` before `text` needs a space. Open WebUI can remove a citation such as `[1]` with the
  /// white space before it, which joins its neighbors.
  private mutating func readCitation(_ text: Markup.Text, after output: [Unicode.Scalar]) -> Bool {
    guard let first = text.first, ("0"..."9").contains(first) else { return false }
    let previous = output.last { !PageEdits.isSpace($0) }
    guard previous.map("!<◁".unicodeScalars.contains) ?? true else { return false }
    switch PageEdits.afterCitations(text) {
    case .noCitation: return false
    case .unfinished: return true
    case .text(let rest):
      let next = rest.first ?? " "
      guard PageEdits.isSpace(next) || ".,:;()".unicodeScalars.contains(next) else { return true }
      guard previous == nil else { return false }
      // The rest of the line could join a fence.
      if CodeLanguage.beginsWithPreviewed(rest) { return true }
      if followsBlock { isPredictable = false }
      return false
    }
  }

  /// Whether the line may begin the title of a link definition without ending it. A title can have many lines.
  private static func mayBeginTitle(_ line: String) -> Bool {
    let bytes = Array(" \(line)".utf8)
    return ["\"\"", "''", "()"].contains { marks in
      guard let last = bytes.lastIndex(where: marks.utf8.contains) else { return false }
      let isOpening = bytes[last] == marks.utf8.first && bytes[last - 1] <= UInt8(ascii: " ")
      return isOpening || bytes.contains(UInt8(ascii: "\\"))
    }
  }

  /// Whether a fence in the line is followed by a language that front ends preview.
  private static func labelsPreview(_ line: String, after mark: Unicode.Scalar) -> Bool {
    Array(line.unicodeScalars).split(
      separator: [mark, mark, mark], omittingEmptySubsequences: false
    )
    .dropFirst().contains(where: CodeLanguage.beginsWithPreviewed)
  }

  private func leavesLabelOpen(_ line: String) -> Bool {
    var isOpen = hasOpenLabel
    var isEscaped = false
    for byte in line.utf8 {
      if byte == UInt8(ascii: "[") { isOpen = true }
      if byte == UInt8(ascii: "]"), !isEscaped { isOpen = false }
      isEscaped = byte == UInt8(ascii: "\\")
    }
    return isOpen
  }
}
