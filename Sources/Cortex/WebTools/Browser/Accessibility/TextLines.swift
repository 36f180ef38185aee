import Core

/// The output buffer of ``AccessibleTextWriter``: it assembles indented lines from pieces of text,
/// up to a limit in UTF-8 bytes.
struct TextLines {
  /// The kind of a piece, which decides whether a space must separate it from the previous one.
  enum Piece {
    case text
    /// A bracketed element, such as a link or a control.
    case item
  }

  private(set) var text = ""
  private(set) var isTruncated = false
  private let limit: Int
  private var line = ""
  private var lastPiece = Piece.text
  private var wantsBlankLine = false
  /// Whether the current line continues preformatted text.
  private var keepsSpaces = false
  /// The prefixes of every line: indentation or quote markers.
  private var prefixes: [String] = []
  /// Replaces the last prefix on the next line only, such as a list bullet.
  private var marker: String?

  init(limit: Int) { self.limit = limit }

  var isAtLineStart: Bool { line.isEmpty }

  mutating func append(_ piece: String, _ kind: Piece = .text) {
    guard !piece.isEmpty, !isTruncated else { return }
    if line.utf8.count > limit {
      isTruncated = true
      return
    }
    let lacksSeparator = line.last.map { $0 != " " && $0 != "(" } ?? false
    // Separate an item from a following item or word.
    if lacksSeparator,
      kind == .item && lastPiece == .item || lastPiece == .item && piece.first?.isLetter == true
    {
      line.append(" ")
    }
    lastPiece = kind
    for scalar in piece.unicodeScalars {
      switch scalar {
      case "\n":
        endLine(keepsSpaces: true)
        keepsSpaces = true
      case "\u{a0}", "\t": line.unicodeScalars.append(" ")
      // Drop icon font glyphs (private use area) and invisible characters.
      case "\u{e000}"..."\u{f8ff}", "\u{200b}", "\u{ad}", "\u{feff}", "\r": break
      default: line.unicodeScalars.append(scalar)
      }
    }
  }

  /// Separates the next piece from the previous one on the same line.
  mutating func endWord() { if let last = line.last, last != " " { line.append(" ") } }

  /// Ends the current line unless it is blank.
  mutating func endLine(keepsSpaces: Bool = false) {
    let keepsSpaces = keepsSpaces || self.keepsSpaces
    defer {
      self.keepsSpaces = false
      line = ""
      lastPiece = .text
    }
    while line.last == " " { line.removeLast() }
    if !keepsSpaces { line = String(line.drop { $0 == " " }) }
    guard line.contains(where: { $0 != " " }), !isTruncated else { return }
    var start = prefixes.dropLast(marker == nil ? 0 : 1).joined()
    start += marker ?? ""
    marker = nil
    let blank = wantsBlankLine && !text.isEmpty ? "\n" : ""
    wantsBlankLine = false
    let remaining = limit - text.utf8.count - blank.utf8.count - start.utf8.count - 1
    guard remaining >= line.utf8.count else {
      isTruncated = true
      // Keep the start of the line only if enough of it fits to be useful.
      if remaining > 80 { text += blank + start + line.prefix(bytes: remaining) + "\n" }
      return
    }
    text += blank + start + line + "\n"
  }

  /// Inserts a blank line before the next line.
  mutating func requestBlankLine() { wantsBlankLine = true }

  /// - Parameter first: Replaces `prefix` on the first line, if there is one.
  mutating func indent(_ prefix: String, first: String? = nil) {
    prefixes.append(prefix)
    marker = first
  }

  mutating func setMarker(_ new: String) { if marker != nil { marker = new } }

  mutating func outdent() {
    if !prefixes.isEmpty { prefixes.removeLast() }
    marker = nil
  }
}
