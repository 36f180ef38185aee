/// A Markdown table row. Cell separators are written lazily, only when text follows them.
struct TableRow {
  private var cells = 0
  private var written = 0
  private var isHeader = true

  mutating func begin(isHeader: Bool) {
    cells += 1
    if !isHeader { self.isHeader = false }
  }

  /// Writes the separators that are due before the current cell's text.
  mutating func beginText(_ lines: inout LineBuffer) {
    while written < cells, !lines.isFull {
      lines.write(written == 0 ? "| ".utf8 : " | ".utf8)
      written += 1
    }
  }

  /// Ends the row. A row without text is omitted.
  func end(_ lines: inout LineBuffer) {
    guard written > 0 else { return }
    var row = self
    lines.dropSpaces()
    row.beginText(&lines)
    lines.write(" |".utf8)
    guard isHeader, cells > 1 else { return }
    lines.endLine()
    lines.write("|".utf8)
    for _ in 0..<cells where !lines.isFull { lines.write("---|".utf8) }
  }
}
