import Core
import LLMProtocols

/// Keeps prose from making Open WebUI 0.12 take a later code block for prose too.
///
/// Its Markdown parser has constructs that reach across a fence. Each is either not begun, or ended before the block.
struct FenceHazards: Sendable {
  /// Each runs up to the first occurrence of its end. `$$` comes first, because that end can also begin one.
  private static let constructs: [(start: String, end: String)] = [
    ("$$", "$$"), ("\\[", "\\]"), ("\\begin{equation}", "\\end{equation}"),
    (":::", ":::"),
  ]
  /// These begin a block of HTML or a link's title, which almost any code would end. Prose does without them.
  private static let blockStarts = [
    ("<", "!"), ("<", "?"), ("<", "pre"), ("<", "textarea"), ("]", ":"),
  ]

  /// The page replaces these with names, which could complete a tag.
  private static let placeholders = ["{user}", "{char}", "{video_", "{html_"].map { ("{", $0) }

  /// What would end a construct that prose may have begun.
  private var ends: Set<String> = []
  /// Whether a `[` is open, which `]:` would make the label of a link.
  private var hasOpenLabel = false

  /// Returns the line without fences, and without the starts of those constructs that cannot be ended.
  mutating func read(prose line: String) -> String {
    var line = line
    for mark in "`~".unicodeScalars
    where PageEdits.variants(of: line).contains(where: { !Markup.fences(of: mark, in: $0).isEmpty })
    {
      line = line.unicodeScalars.map { $0 == mark ? "\\\($0)" : "\($0)" }.joined()
    }
    let variants = PageEdits.variants(of: line)
    for (start, end) in Self.constructs
    where variants.contains(where: { $0.containsBytes(of: start) }) {
      ends.insert(end)
    }
    hasOpenLabel = variants.contains(where: leavesLabelOpen)
    return Markup.separating(Self.blockStarts + Self.placeholders + PageEdits.tags, in: line)
  }

  /// Returns what must precede a block, so that `code` ends nothing that prose has begun.
  ///
  /// That is nothing, or a link definition with the ends in its title. It is not shown, and begins nothing itself.
  mutating func terminator(before code: String) -> String {
    let hazards = ends.union(hasOpenLabel ? ["]:"] : [])
    guard
      PageEdits.variants(of: code).contains(where: { hazards.contains(where: $0.containsBytes) })
    else { return "" }
    let title = Self.constructs.map(\.end).filter(ends.contains).map { "\n" + $0 }.joined()
    self = FenceHazards()
    return "[//]: # \"\(title)\n\"\n\n"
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
