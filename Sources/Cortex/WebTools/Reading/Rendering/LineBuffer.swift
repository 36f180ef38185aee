import Core

/// The output buffer of the HTML-to-text conversion. It builds indented lines up to a size limit.
///
/// Spaces and line prefixes are written lazily, only when text follows them.
struct LineBuffer {
  private struct Prefix {
    /// Written before every line.
    let indentation: StaticString
    /// Written instead of the indentation before the next line only.
    var marker: String?
  }

  /// Deeper levels are not indented further.
  private static let maximumPrefixes = 20

  private(set) var bytes: [UInt8] = []
  private(set) var isAtLineStart = true
  private let limit: Int
  private var wantsBlankLine = false
  /// The number of spaces to write before the next text.
  private var spaces = 0
  private var prefixes: [Prefix] = []

  /// `limit` is in bytes. The buffer exceeds it slightly, to detect truncation.
  init(limit: Int) { self.limit = limit }

  var isFull: Bool { bytes.count > limit }
  var hasSpace: Bool { spaces > 0 || isAtLineStart }

  /// Writes as much text as fits and returns the number of bytes written.
  @discardableResult
  mutating func write(_ text: some Collection<UInt8>) -> Int {
    guard !text.isEmpty else { return 0 }
    begin()
    let fitting = text.prefix(max(0, limit + 1 - bytes.count))
    bytes += fitting
    return fitting.count
  }

  /// Writes the pending line break, prefixes and spaces.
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

  /// Appends closing markup, without pending spaces.
  mutating func finish(_ text: String) { bytes += text.utf8 }

  /// Requests a space. Repeated calls collapse into one.
  mutating func space() { if !isAtLineStart { spaces = 1 } }

  /// Requests spaces that do not collapse, even at the start of a line.
  mutating func exactSpace(_ count: Int) { spaces += count }

  /// Discards pending spaces.
  mutating func dropSpaces() { spaces = 0 }

  mutating func endLine() {
    isAtLineStart = true
    spaces = 0
  }

  /// Requests a blank line before the next line.
  mutating func insertBlankLine() { wantsBlankLine = true }

  /// Adds an indentation level. `marker` replaces the indentation on the first line.
  ///
  /// - Returns: False if the maximum depth is reached. The caller must then not call `outdent`.
  mutating func indent(_ indentation: StaticString, marker: String? = nil) -> Bool {
    guard prefixes.count < Self.maximumPrefixes else { return false }
    prefixes.append(Prefix(indentation: indentation, marker: marker))
    return true
  }

  mutating func outdent() { _ = prefixes.popLast() }

  /// Returns the start of the line that was written at or after `offset`, if it is near.
  func lineStart(at offset: Int) -> Int {
    let newline = UInt8(ascii: "\n")
    let next = bytes[offset...].firstIndex { $0 != newline } ?? offset
    return bytes[..<next].suffix(1000).lastIndex(of: newline).map { $0 + 1 } ?? next
  }

  /// The text within the limit. A partial link URL is dropped, because it would point elsewhere.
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
