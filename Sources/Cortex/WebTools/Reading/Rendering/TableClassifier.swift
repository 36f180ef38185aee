/// Tells tables of data, whose rows are read as rows, from those that put a page's parts in their places.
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

  /// Further ones are not read as rows.
  private static let maximumTables = 10_000
  /// More is no datum.
  private static let maximumCellBytes = 1000

  /// By where their tags begin.
  private(set) var dataTables: Set<Int> = []
  /// Each in the one before it.
  private var open: [Table] = []

  /// - Returns: whether a table begins, which has to be closed.
  mutating func open(_ element: HTMLElement) -> Bool {
    if element.tag == .table {
      // What has tables in it is there for the look of it.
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
    // Two columns and two rows at least, if nothing is said to be a header.
    if table.hasHeader || table.rows > 1 && table.cells >= 2 * table.rows {
      dataTables.insert(table.position)
    }
  }
}
