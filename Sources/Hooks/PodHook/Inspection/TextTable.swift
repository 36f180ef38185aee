/// Rows for people, aligned under a header.
package enum TextTable {
  /// How tables are written.
  package struct Style: Sendable {
    /// Whether the columns that few need are there, too.
    package var isWide: Bool
    /// Whether a terminal shows it, which knows colours.
    package var isColoured: Bool

    package init(isWide: Bool = false, isColoured: Bool = false) {
      self.isWide = isWide
      self.isColoured = isColoured
    }
  }

  /// - Parameter rows: of the same number of cells; the first one is the header.
  static func text(_ rows: [[String]], _ style: Style = Style()) -> String {
    let rows = rows.map { $0.map(printable) }
    var widths: [Int] = []
    for row in rows {
      for (column, cell) in row.enumerated() {
        if column == widths.count { widths.append(0) }
        widths[column] = max(widths[column], cell.columns)
      }
    }
    return rows.enumerated().map { index, row in
      var line = ""
      var blanks = 0
      for (cell, width) in zip(row, widths) {
        line += String(repeating: " ", count: blanks)
        line += style.isColoured ? coloured(cell, isHeader: index == 0) : cell
        blanks = width - cell.columns + 3
      }
      return line + "\n"
    }.joined()
  }

  /// What stands in parentheses is a state in place of a name, or beside it: `(starting)`.
  private static func coloured(_ cell: String, isHeader: Bool) -> String {
    if isHeader { return "\u{1B}[1m\(cell)\u{1B}[0m" }
    guard cell.last == ")", let start = cell.lastIndex(of: "(") else { return cell }
    return "\(cell[..<start])\u{1B}[33m\(cell[start...])\u{1B}[0m"
  }

  /// Keys are free text: one must not steer the terminal that shows it.
  static func printable(_ cell: String) -> String {
    var text = String.UnicodeScalarView()
    for scalar in cell.unicodeScalars {
      text.append(scalar.properties.generalCategory == .control ? "\u{FFFD}" : scalar)
    }
    return String(text)
  }
}
