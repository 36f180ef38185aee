/// Writes an HTML table row as Markdown. Cell separators are written only when text follows them.
struct TableRow {
  private var cellCount = 0
  private var writtenCellCount = 0
  private var isHeader = true

  mutating func begin(isHeader: Bool) {
    cellCount += 1
    if !isHeader { self.isHeader = false }
  }

  /// Writes the separators that are due before the current cell's text.
  mutating func beginText(_ lines: inout LineBuffer) {
    while writtenCellCount < cellCount, !lines.isFull {
      lines.write(writtenCellCount == 0 ? "| ".utf8 : " | ".utf8)
      writtenCellCount += 1
    }
  }

  /// Ends the row. A row without text is omitted.
  func end(_ lines: inout LineBuffer) {
    guard writtenCellCount > 0 else { return }
    var row = self
    lines.dropSpaces()
    row.beginText(&lines)
    lines.write(" |".utf8)
    guard isHeader, cellCount > 1 else { return }
    lines.endLine()
    lines.write("|".utf8)
    for _ in 0..<cellCount where !lines.isFull { lines.write("---|".utf8) }
  }
}
