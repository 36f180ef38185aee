/// Distinguishes HTML tables that hold data, which become Markdown tables, from those used only for
/// layout.
struct TableClassifier {
  private struct Table {
    let position: Int
    var mayHaveData: Bool
    var hasHeader = false
    var rows = 0
    var cells = 0
    var cellBytes = 0
    var longestCell = 0
  }

  /// Further tables are treated as layout.
  private static let maximumTables = 10_000
  /// A longer cell indicates a layout table.
  private static let maximumCellBytes = 1000

  /// The byte offsets of the data tables' start tags.
  private(set) var dataTables: Set<Int> = []
  /// The open tables, outermost first.
  private var open: [Table] = []

  /// Returns whether the element is a table, for which `close` must be called.
  mutating func open(_ element: HTMLElement) -> Bool {
    if element.tag == .table {
      // A table that contains tables is a layout table.
      if !open.isEmpty { open[open.count - 1].mayHaveData = false }
      let role = element.keyword(.role)
      open.append(
        Table(position: element.position, mayHaveData: role != "presentation" && role != "none"))
      return true
    }
    guard !open.isEmpty else { return false }
    let last = open.count - 1
    switch element.tag {
    case .tr: open[last].rows += 1
    case .td, .th, .caption:
      open[last].cells += 1
      open[last].cellBytes = 0
      if element.tag != .td { open[last].hasHeader = true }
    case .thead: open[last].hasHeader = true
    case .h1, .h2, .h3, .form, .article, .section, .main: open[last].mayHaveData = false
    default: break
    }
    return false
  }

  mutating func add(_ bytes: Int) {
    guard !open.isEmpty else { return }
    let last = open.count - 1
    open[last].cellBytes += bytes
    open[last].longestCell = max(open[last].longestCell, open[last].cellBytes)
  }

  mutating func close() {
    guard let table = open.popLast(), table.mayHaveData, dataTables.count < Self.maximumTables,
      table.longestCell <= Self.maximumCellBytes
    else { return }
    // Without a header, a data table needs at least two rows and two columns.
    if table.hasHeader || table.rows > 1 && table.cells >= 2 * table.rows {
      dataTables.insert(table.position)
    }
  }
}
