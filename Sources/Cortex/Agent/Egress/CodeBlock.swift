import Core

/// A code block of Markdown that is being read, line by line (https://spec.commonmark.org/0.31.2/#code-blocks).
struct CodeBlock: Sendable {
  /// What a line is to the block.
  enum Line { case content, closingFence, outside }

  private static let space = UInt8(ascii: " ")

  /// The first word after the opening fence.
  private(set) var language = ""
  /// Empty for indented code.
  private(set) var fence: [UInt8] = []
  /// What precedes the opening fence or the first code: indentation, and the markers of lists and quotations.
  let prefix: [UInt8]
  /// What follows the opening fence, with the line feed.
  private var info: [UInt8] = []
  /// The columns that each line loses.
  private var indentation = 4
  private var lines: [MarkdownLine] = []
  /// The content and the closing fence as they were written, with the markers of their containers.
  private var writtenLines: [[UInt8]] = []
  private var closingLine: [UInt8] = []

  /// Returns nil unless the line begins a block.
  ///
  /// - Parameter written: The whole line, with the markers of its containers.
  init?(_ line: MarkdownLine, written: [UInt8], isInParagraph: Bool) {
    guard !line.isBlank else { return nil }
    prefix = written.dropLast(line.text.count)
    if line.indentation >= indentation {
      guard !isInParagraph, read(line, written: written) == .content else { return nil }
      return
    }
    guard let first = line.text.first, "`~".utf8.contains(first) else { return nil }
    fence = line.text.prefix { $0 == first }.map(\.self)
    info = Array(line.text.dropFirst(fence.count))
    guard fence.count >= 3, first == UInt8(ascii: "~") || !info.contains(first) else { return nil }
    language = String(decoding: info.split { $0 <= Self.space }.first ?? [], as: UTF8.self)
    indentation = line.indentation
  }

  /// The content, which ends with a line feed unless it is empty.
  var text: String {
    let blanks = fence.isEmpty ? lines.reversed().prefix(while: \.isBlank).count : 0
    var bytes = lines.dropLast(blanks).flatMap(\.rest)
    if let last = bytes.last, last != UInt8(ascii: "\n") { bytes.append(UInt8(ascii: "\n")) }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// The lines between the fences, as they were written.
  var writtenContent: String { String(decoding: writtenLines.joined(), as: UTF8.self) }

  /// Whether the last line that was written is blank.
  var endsWithBlankLine: Bool { fence.isEmpty && writtenLines.last.map(Self.trimmed) == [] }

  /// Whether the block has ended by itself, and has only words after its opening fence.
  var isWellFormed: Bool {
    let isPlain = Self.trimmed(info).allSatisfy { $0.isAlphanumeric(or: #" +#._-=",:/{}()'"#) }
    return fence.isEmpty || (isPlain && !closingLine.isEmpty)
  }

  /// Whether all lines begin alike, so that no parser finds only one of the two fences.
  var isAligned: Bool {
    guard !fence.isEmpty else { return true }
    let linesAreAligned = writtenLines.map(Self.trimmed).allSatisfy { line in
      // Some parsers end a line at a carriage return.
      (line.starts(with: prefix) || line == Self.trimmed(prefix))
        && !line.contains(UInt8(ascii: "\r"))
    }
    return linesAreAligned && prefix.allSatisfy(" >".utf8.contains)
      && Self.trimmed(closingLine) == prefix + fence
  }

  /// Whether the fences are backticks that every parser finds, whatever lists it believes to be open.
  var hasUnambiguousFences: Bool {
    fence.first == UInt8(ascii: "`") && isAligned && prefix.count <= 3
      && prefix.allSatisfy { $0 == Self.space }
  }

  /// Returns the block as it was written, with `label` as its language.
  func written(label: String) -> String {
    guard !fence.isEmpty else { return writtenContent }
    let info = label == language ? info : Array("\(label)\n".utf8)
    return String(decoding: prefix + fence + info, as: UTF8.self) + writtenContent
      + String(decoding: closingLine, as: UTF8.self)
  }

  mutating func read(_ line: MarkdownLine, written: [UInt8]) -> Line {
    if line.indentation < 4, !line.isBlank {
      guard let mark = fence.first else { return .outside }
      let isAlone = line.text.drop { $0 == mark }.allSatisfy { $0 <= Self.space }
      if isAlone, line.text.starts(with: fence) {
        closingLine = written
        return .closingFence
      }
    }
    var line = line
    line.skip(columns: indentation)
    lines.append(line)
    writtenLines.append(written)
    return .content
  }

  /// Removes the spaces and the line end at the end of a line.
  private static func trimmed(_ line: [UInt8]) -> [UInt8] {
    line.dropLast(line.reversed().prefix(while: " \r\n".utf8.contains).count)
  }
}
