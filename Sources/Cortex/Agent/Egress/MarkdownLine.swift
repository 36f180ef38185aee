/// What is left of a line of Markdown after the markers of its quotations and list items
/// (https://spec.commonmark.org/0.31.2/#container-blocks).
struct MarkdownLine: Sendable {
  /// A block that contains others.
  enum Container: Sendable, Equatable {
    case quotation
    /// The width is that of the marker with the space around it, in columns.
    case item(width: Int)
  }

  private static let space = UInt8(ascii: " ")
  private static let tab = UInt8(ascii: "\t")

  /// With the line feed, if there is one.
  private(set) var rest: ArraySlice<UInt8>
  private var column = 0

  init(_ line: [UInt8]) { rest = line[...] }

  var isBlank: Bool { rest.allSatisfy { $0 <= Self.space } }

  /// The rest without its indentation.
  var text: ArraySlice<UInt8> { rest.drop { $0 == Self.space || $0 == Self.tab } }

  /// In columns.
  var indentation: Int {
    rest[..<text.startIndex].reduce(column) { $1 == Self.tab ? $0 + 4 - $0 % 4 : $0 + 1 } - column
  }

  /// Whether it is a thematic break, such as `* * *`.
  var isBreak: Bool {
    let marks = text.filter { $0 > Self.space }
    return marks.count >= 3 && "-*_".utf8.contains { mark in marks.allSatisfy { $0 == mark } }
  }

  /// Whether it can be the last line of a heading.
  var endsHeading: Bool {
    let word = text.prefix { $0 > Self.space }
    let consistsOf = { (mark: Unicode.Scalar) in word.allSatisfy { $0 == UInt8(ascii: mark) } }
    let isAlone = text[word.endIndex...].allSatisfy { $0 <= Self.space }
    return (consistsOf("#") && word.count <= 6) || (isAlone && (consistsOf("=") || consistsOf("-")))
  }

  /// Removes up to this many columns of indentation.
  mutating func skip(columns: Int) {
    let end = column + columns
    while column < end, let byte = rest.first, byte == Self.space || byte == Self.tab {
      let next = byte == Self.tab ? column + 4 - column % 4 : column + 1
      rest.removeFirst()
      if next > end { rest = repeatElement(Self.space, count: next - end) + rest }
      column = min(next, end)
    }
  }

  /// Removes what keeps the line in an open container. Returns false if that is missing.
  mutating func skip(_ container: Container) -> Bool {
    if case .item(let width) = container {
      guard isBlank || indentation >= width else { return false }
      skip(columns: width)
      return true
    }
    guard indentation < 4, text.first == UInt8(ascii: ">") else { return false }
    skipMarker(length: 1)
    skip(columns: 1)
    return true
  }

  /// Removes the marker of a container that begins here.
  ///
  /// - Parameter isInParagraph: Whether the line could also continue one, which few items interrupt.
  mutating func open(isInParagraph: Bool) -> Container? {
    if skip(.quotation) { return .quotation }
    let digits = text.prefix(9).prefix { "0123456789".utf8.contains($0) }
    let after = text[digits.endIndex...]
    guard indentation < 4, !isBreak, let mark = after.first,
      (digits.isEmpty ? "-+*" : ".)").utf8.contains(mark),
      (after.dropFirst().first ?? 0) <= Self.space
    else { return nil }
    var item = self
    item.skipMarker(length: digits.count + 1)
    let canInterrupt = !item.isBlank && (digits.isEmpty || digits.elementsEqual("1".utf8))
    guard canInterrupt || !isInParagraph else { return nil }
    let gap = item.isBlank || item.indentation > 4 ? 1 : item.indentation
    let width = item.column + gap - column
    item.skip(columns: gap)
    self = item
    return .item(width: width)
  }

  private mutating func skipMarker(length: Int) {
    skip(columns: indentation)
    rest.removeFirst(length)
    column += length
  }
}
