import Core

/// Puts lines together, not more of them than there is room for.
///
/// Blanks are written when something follows them, and so is what begins a line.
struct LineBuffer {
  private struct Prefix {
    /// In front of each line.
    let indentation: StaticString
    /// In front of the next line, in place of the indentation.
    var marker: String?
  }

  /// Deeper ones look as those above them do.
  private static let maximumPrefixes = 20

  private(set) var bytes: [UInt8] = []
  private(set) var isAtLineStart = true
  private let limit: Int
  private var wantsBlankLine = false
  /// In front of what comes next.
  private var spaces = 0
  private var prefixes: [Prefix] = []

  /// - Parameter limit: in bytes; there is a little more, to see that there is.
  init(limit: Int) { self.limit = limit }

  var isFull: Bool { bytes.count > limit }
  var hasSpace: Bool { spaces > 0 || isAtLineStart }

  /// Writes as much as there is room for.
  ///
  /// - Returns: how many bytes of it.
  @discardableResult
  mutating func write(_ text: some Collection<UInt8>) -> Int {
    guard !text.isEmpty else { return 0 }
    begin()
    let landmark = text.prefix(max(0, limit + 1 - bytes.count))
    bytes += landmark
    return landmark.count
  }

  /// Writes what is in front of the next text.
  mutating func begin() {
    if isAtLineStart {
      if !bytes.isEmpty { bytes += wantsBlankLine ? "\n\n".utf8 : "\n".utf8 }
      wantsBlankLine = false
      isAtLineStart = false
      for index in prefixes.indices {
        if let marker = prefixes[index].marker {
          bytes += marker.utf8
          prefixes[index].marker = nil
        } else {
          prefixes[index].indentation.withUTF8Buffer { bytes += $0 }
        }
      }
    }
    if spaces > 0 { bytes += repeatElement(0x20, count: min(spaces, limit + 1)) }
    spaces = 0
  }

  /// What closes something that was written, right behind it.
  mutating func finish(_ text: String) { bytes += text.utf8 }

  /// One between words, however many there are.
  mutating func space() { if !isAtLineStart { spaces = 1 } }

  /// Each counts, also in front of a line.
  mutating func exactSpace(_ count: Int) { spaces += count }

  /// Takes back what was to be in front of the next text.
  mutating func dropSpaces() { spaces = 0 }

  mutating func endLine() {
    isAtLineStart = true
    spaces = 0
  }

  /// Leaves a line free before the next one.
  mutating func insertBlankLine() { wantsBlankLine = true }

  /// - Parameter marker: in front of the first line in place of the indentation; not there without one.
  /// - Returns: false if there are too many already, and nothing has to be taken back.
  mutating func indent(_ indentation: StaticString, marker: String? = nil) -> Bool {
    guard prefixes.count < Self.maximumPrefixes else { return false }
    prefixes.append(Prefix(indentation: indentation, marker: marker))
    return true
  }

  mutating func outdent() { _ = prefixes.popLast() }

  /// As much as there is room for, and no half of a link's address: it would be another one.
  var text: String {
    let all = String(decoding: bytes, as: UTF8.self)
    guard all.utf8.count > limit else { return all }
    let text = all.prefix(bytes: limit)
    let lastWord = text.utf8.suffix(Self.maximumAddressBytes + 2)
      .lastIndex { $0.isHTMLSpace || $0 == UInt8(ascii: ")") }
    let tail = text[(lastWord ?? text.startIndex)...]
    guard let markup = tail.utf8.lastIndex(of: UInt8(ascii: "(")), markup > text.startIndex,
      text.utf8[text.utf8.index(before: markup)] == UInt8(ascii: "]")
    else { return String(text) }
    return String(text[..<markup])
  }

  static let maximumAddressBytes = 2000
}
