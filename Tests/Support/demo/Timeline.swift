/// A text chart with one bar for each time that an application ran.
struct Timeline {
  struct Row {
    let key: String
    let pod: String
    /// When the application started and stopped, measured from the start of the demo.
    let from: Duration
    let until: Duration
    let note: String
  }

  /// The number of columns of the time axis.
  private static let width = 48

  /// The length of the time axis.
  let total: Duration
  var rows: [Row] = []

  /// The axis and the rows. A key is named only in its first row.
  var lines: [String] {
    var lines = [Self.label("KEY", "POD") + axis]
    var previousKey: String?
    for row in rows {
      let label = Self.label(row.key == previousKey ? "" : row.key, row.pod)
      lines.append("\(label)\(bar(row))  \(row.note)")
      previousKey = row.key
    }
    return lines
  }

  private static func label(_ key: String, _ pod: String) -> String {
    leftAligned(key, 9) + leftAligned(pod, 12)
  }

  private var axis: String {
    let end = Int(total.components.seconds)
    var text = ""
    for second in stride(from: 0, through: end, by: 10 * (end / 60 + 1)) {
      text = leftAligned(text, column(.seconds(second))) + "\(second) s"
    }
    return text
  }

  private func bar(_ row: Row) -> String {
    let first = min(column(row.from), Self.width - 1)
    let end = max(column(row.until), first + 1)
    return (0..<Self.width).map { $0 >= first && $0 < end ? "█" : "·" }.joined()
  }

  private func column(_ time: Duration) -> Int {
    milliseconds(time) * Self.width / max(milliseconds(total), 1)
  }
}
