import Core

/// Puts lines together, of pieces that follow each other, and not more of them than there is room for.
struct TextLines {
  /// What a piece is, to see whether there has to be a space between two.
  enum Piece {
    case text
    /// In brackets.
    case item
  }

  private(set) var text = ""
  private(set) var isCut = false
  private let limit: Int
  private var line = ""
  private var lastPiece = Piece.text
  private var wantsBlankLine = false
  /// It goes on a text that is already broken into lines.
  private var keepsSpaces = false
  /// In front of each line: indentation, or the mark of a quotation.
  private var prefixes: [String] = []
  /// In front of the next line only, in place of the last prefix.
  private var marker: String?

  init(limit: Int) { self.limit = limit }

  var isAtLineStart: Bool { line.isEmpty }

  mutating func append(_ piece: String, _ kind: Piece = .text) {
    guard !piece.isEmpty, !isCut else { return }
    if line.utf8.count > limit {
      isCut = true
      return
    }
    let isJoined = line.last.map { $0 != " " && $0 != "(" } ?? false
    // Things that stand beside each other, and a text behind one that is no word of it.
    if isJoined,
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
      // Pictures of icon fonts, and what says nothing.
      case "\u{e000}"..."\u{f8ff}", "\u{200b}", "\u{ad}", "\u{feff}", "\r": break
      default: line.unicodeScalars.append(scalar)
      }
    }
  }

  /// Ends the line if there is something in it.
  mutating func endLine(keepsSpaces: Bool = false) {
    let keepsSpaces = keepsSpaces || self.keepsSpaces
    defer {
      self.keepsSpaces = false
      line = ""
      lastPiece = .text
    }
    while line.last == " " { line.removeLast() }
    if !keepsSpaces { line = String(line.drop { $0 == " " }) }
    guard line.contains(where: { $0 != " " }), !isCut else { return }
    var start = prefixes.dropLast(marker == nil ? 0 : 1).joined()
    start += marker ?? ""
    marker = nil
    let blank = wantsBlankLine && !text.isEmpty ? "\n" : ""
    wantsBlankLine = false
    let room = limit - text.utf8.count - blank.utf8.count - start.utf8.count - 1
    guard room >= line.utf8.count else {
      isCut = true
      if room > 80 { text += blank + start + line.prefix(bytes: room) + "\n" }
      return
    }
    text += blank + start + line + "\n"
  }

  /// Leaves a line free before the next one.
  mutating func requestBlankLine() { wantsBlankLine = true }

  /// - Parameter first: in front of the first line in place of `prefix`; not there without a line.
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
