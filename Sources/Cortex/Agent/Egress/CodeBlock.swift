/// A code block of Markdown that is being read, line by line (https://spec.commonmark.org/0.31.2/#code-blocks).
///
/// It is lenient about lists and quotations. Nothing's safety depends on it, because the block is written anew.
struct CodeBlock: Sendable {
  /// What a line is to the block.
  enum Line { case content, closingFence, outside }

  /// Each line is compared with the prefix.
  private static let maximumPrefix = 64
  private static let space = UInt8(ascii: " ")
  private static let tab = UInt8(ascii: "\t")
  private static let quote = UInt8(ascii: ">")

  /// The first word after the opening fence.
  private(set) var language = ""
  /// What precedes the opening fence, or the indentation of a block without one.
  private var prefix: [UInt8]
  private var fence: [UInt8] = []
  private var content: [UInt8] = []

  init?(fencedBy line: [UInt8]) {
    let start = Self.listMarker(in: line) ?? []
    prefix =
      start + line[start.count...].prefix { [Self.space, Self.tab, Self.quote].contains($0) }
    guard prefix.count <= Self.maximumPrefix else { return nil }
    let rest = line[prefix.count...]
    guard let first = rest.first, "`~".utf8.contains(first) else { return nil }
    fence = rest.prefix { $0 == first }.map(\.self)
    let info = rest.dropFirst(fence.count)
    guard fence.count >= 3, first == UInt8(ascii: "~") || !info.contains(first) else { return nil }
    language = String(decoding: info.split { $0 <= Self.space }.first ?? [], as: UTF8.self)
  }

  /// - Parameter column: Where the content of the enclosing list item starts.
  init?(indented line: [UInt8], from column: Int) {
    let quotes = line.prefix { [Self.space, Self.quote].contains($0) }.lastIndex(of: Self.quote)
    let isQuoted = line.prefix(column + 4).contains(Self.quote)
    let container = isQuoted ? quotes.map { line[...$0] + [Self.space] } : nil
    prefix = Array(container ?? Array(repeating: Self.space, count: column)[...]) + "    ".utf8
    guard prefix.count <= Self.maximumPrefix, read(line) == .content else { return nil }
  }

  /// The content, which ends with a line feed unless it is empty.
  var text: String {
    var lines = content.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    if lines.last?.isEmpty == true { lines.removeLast() }
    while fence.isEmpty, lines.last.map(Self.isBlank) == true { lines.removeLast() }
    return lines.map { String(decoding: $0, as: UTF8.self) + "\n" }.joined()
  }

  /// Returns the start of a line up to the end of its list marker, such as `1.`, if it has one.
  static func listMarker(in line: [UInt8]) -> [UInt8]? {
    let text = line.drop { [space, tab, quote].contains($0) }
    let digits = text.prefix { "0123456789".utf8.contains($0) }
    let rest = text[digits.endIndex...]
    guard let mark = rest.first, (digits.isEmpty ? "-+*" : ".)").utf8.contains(mark),
      rest.dropFirst().first == space
    else { return nil }
    return Array(line[...rest.startIndex])
  }

  mutating func read(_ line: [UInt8]) -> Line {
    var rest = line[...]
    for byte in prefix {
      if byte == Self.quote {
        rest = rest.drop { $0 == Self.space }
        guard rest.popFirst() == Self.quote else { return .outside }
      } else if rest.first == Self.space
        || (rest.first == Self.tab && (byte == Self.tab || fence.isEmpty))
      {
        if rest.removeFirst() == Self.tab, fence.isEmpty, prefix.count == 4 { break }
      } else if fence.isEmpty, !Self.isBlank(rest) {
        return .outside
      }
    }
    let unindented = rest.dropFirst(rest.prefix(3).prefix { $0 == Self.space }.count)
    if !fence.isEmpty, unindented.starts(with: fence),
      Self.isBlank(unindented.drop { $0 == fence[0] })
    {
      return .closingFence
    }
    content += rest
    return .content
  }

  private static func isBlank(_ text: ArraySlice<UInt8>) -> Bool { text.allSatisfy { $0 <= space } }
}
