/// A code block of Markdown that is being read, line by line (https://spec.commonmark.org/0.31.2/#code-blocks).
///
/// Nothing's safety depends on where it ends, because the block is written anew.
struct CodeBlock: Sendable {
  /// What a line is to the block.
  enum Line { case content, closingFence, outside }

  /// The first word after the opening fence.
  private(set) var language = ""
  /// The columns that each line loses.
  private var indentation = 4
  private var fence: [UInt8] = []
  private var lines: [MarkdownLine] = []

  /// Returns nil unless the line begins a block.
  init?(_ line: MarkdownLine, isInParagraph: Bool) {
    guard !line.isBlank else { return nil }
    if line.indentation >= indentation {
      guard !isInParagraph, read(line) == .content else { return nil }
      return
    }
    guard let first = line.text.first, "`~".utf8.contains(first) else { return nil }
    fence = line.text.prefix { $0 == first }.map(\.self)
    let info = line.text.dropFirst(fence.count)
    guard fence.count >= 3, first == UInt8(ascii: "~") || !info.contains(first) else { return nil }
    language = String(decoding: info.split { $0 <= UInt8(ascii: " ") }.first ?? [], as: UTF8.self)
    indentation = line.indentation
  }

  /// The content, which ends with a line feed unless it is empty.
  var text: String {
    let blanks = fence.isEmpty ? lines.reversed().prefix(while: \.isBlank).count : 0
    var bytes = lines.dropLast(blanks).flatMap(\.rest)
    if let last = bytes.last, last != UInt8(ascii: "\n") { bytes.append(UInt8(ascii: "\n")) }
    return String(decoding: bytes, as: UTF8.self)
  }

  mutating func read(_ line: MarkdownLine) -> Line {
    if line.indentation < 4, !line.isBlank {
      guard let mark = fence.first else { return .outside }
      let isAlone = line.text.drop { $0 == mark }.allSatisfy { $0 <= UInt8(ascii: " ") }
      if isAlone, line.text.starts(with: fence) { return .closingFence }
    }
    var line = line
    line.skip(columns: indentation)
    lines.append(line)
    return .content
  }
}
