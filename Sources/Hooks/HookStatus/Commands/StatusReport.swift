package import Coordination
package import Core
package import JSON
package import PodContract

/// The state of one lock or semaphore, as `status` prints it.
package protocol StatusReport: Sendable {
  /// The part of a report that `--watch` compares. It excludes ages and remaining times.
  associatedtype State: Hashable

  var key: NamespacedKey { get }
  var state: State { get }
  var holders: [Holder] { get }
  /// The waiting Pods and Jobs, in queue order. A long queue in the store is truncated.
  var waiters: [Holder] { get set }

  /// The message for an empty table.
  static var emptyMessage: String { get }
  /// Formats reports as text tables. `now` is Unix time in seconds.
  static func table(_ reports: [Self], now: Int, _ style: TextTable.Style) -> String
  /// Writes the fields of this report's JSON object.
  func write(to object: inout JSONWriter, now: Int)
}

extension StatusReport {
  /// A JSON array with one object per report.
  static func json(_ reports: [Self], now: Int) -> String {
    var writer = JSONWriter()
    writer.beginArray()
    for report in reports { writer.object { report.write(to: &$0, now: now) } }
    writer.endArray()
    return writer.string + "\n"
  }

  /// Whether the key is free of control characters.
  var hasPlainKey: Bool { TextTable.printable(key.description) == key.description }
}

/// The formats of `status --output`, named as in `kubectl get`.
package enum OutputFormat: String, CaseIterable, Sendable {
  case table
  case wide
  case json
  case name

  var isTable: Bool { self == .table || self == .wide }

  /// Formats the reports. `now` is Unix time in seconds.
  func text<Report: StatusReport>(
    _ reports: [Report], now: Int, isColored: Bool = false
  ) -> String {
    switch self {
    case .table, .wide:
      return Report.table(
        reports, now: now, TextTable.Style(isWide: self == .wide, isColored: isColored))
    case .json:
      // Escape C1 control characters, which JSON allows but terminals interpret.
      return Report.json(reports, now: now).unicodeScalars.lazy.map {
        (0x7f...0x9f).contains($0.value) ? "\\u00\(String($0.value, radix: 16))" : String($0)
      }.joined()
    case .name:
      // Scripts pass each line to `release`, so omit keys that could forge a line.
      return reports.filter(\.hasPlainKey).map { $0.key.description + "\n" }.joined()
    }
  }
}
