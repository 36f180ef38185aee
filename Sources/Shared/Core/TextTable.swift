/// Formats rows as aligned columns for a terminal.
package enum TextTable {
  /// Which columns are shown, and how.
  package struct Style: Sendable {
    /// Whether to include the columns of `--output wide`.
    package let isWide: Bool
    /// Whether to use ANSI colors.
    let isColored: Bool

    package static let plain = Style()

    package init(isWide: Bool = false, isColored: Bool = false) {
      self.isWide = isWide
      self.isColored = isColored
    }
  }

  /// - Parameter rows: Rows of equal length. The first is the header.
  package static func text(_ rows: [[String]], _ style: Style = Style()) -> String {
    let rows = rows.map { $0.map(printable) }
    let widths = (rows.first ?? []).indices.map { column in
      rows.map { $0[column].columns }.max() ?? 0
    }
    return rows.enumerated().map { index, row in
      var line = ""
      var blanks = 0
      for (cell, width) in zip(row, widths) {
        line += String(repeating: " ", count: blanks)
        line += style.isColored ? colored(cell, isHeader: index == 0) : cell
        blanks = width - cell.columns + 3
      }
      return line + "\n"
    }.joined()
  }

  /// Makes headers bold and highlights a trailing status such as `(reserved)`.
  private static func colored(_ cell: String, isHeader: Bool) -> String {
    if isHeader { return "\u{1B}[1m\(cell)\u{1B}[0m" }
    guard cell.last == ")", let start = cell.lastIndex(of: "(") else { return cell }
    return "\(cell[..<start])\u{1B}[33m\(cell[start...])\u{1B}[0m"
  }

  /// Replaces control characters, so that a key cannot inject terminal escape sequences.
  package static func printable(_ cell: String) -> String {
    var text = String.UnicodeScalarView()
    for scalar in cell.unicodeScalars {
      text.append(scalar.properties.generalCategory == .control ? "\u{FFFD}" : scalar)
    }
    return String(text)
  }
}

extension String {
  /// The display width in terminal columns.
  fileprivate var columns: Int { reduce(0) { $0 + $1.columns } }
}

extension Character {
  /// 2 for wide East Asian characters and emoji, 0 for isolated combining marks, otherwise 1.
  fileprivate var columns: Int {
    guard let first = unicodeScalars.first else { return 0 }
    if first.value < 0x300 { return 1 }
    if unicodeScalars.contains(where: { $0.isWide || $0 == "\u{FE0F}" }) { return 2 }
    switch first.properties.generalCategory {
    case .nonspacingMark, .enclosingMark, .format: return 0
    default: return 1
    }
  }
}

extension Unicode.Scalar {
  /// Approximates East Asian Width W and F by block. See https://www.unicode.org/reports/tr11/.
  fileprivate var isWide: Bool {
    switch value {
    case 0x1100...0x115F, 0x2E80...0x303E, 0x3041...0x4DBF, 0x4E00...0xA4CF, 0xA960...0xA97C,
      0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F, 0xFF01...0xFF60, 0xFFE0...0xFFE6,
      0x17000...0x18CFF, 0x1B000...0x1B2FF, 0x20000...0x3FFFD:
      true
    default: properties.isEmojiPresentation
    }
  }
}
