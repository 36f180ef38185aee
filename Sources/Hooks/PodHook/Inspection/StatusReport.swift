package import Coordination
import JSON

/// What `status` shows of one key.
package protocol StatusReport: Sendable {
  /// What changes only when something happens: neither ages nor the time that is left.
  associatedtype State: Hashable

  var key: NamespacedKey { get }
  var state: State { get }

  /// Said to people when there is nothing to show.
  static var nothing: String { get }
  /// - Parameter now: seconds since 1970.
  static func table(_ reports: [Self], now: Int, _ style: TextTable.Style) -> String
  static func json(_ reports: [Self], now: Int) -> String
}

extension StatusReport {
  /// Whether the key is one line of text.
  var hasPlainKey: Bool { TextTable.printable(key.description) == key.description }
}

/// How `status` prints what it found: the names are those of `kubectl get`.
package enum OutputFormat: String, CaseIterable, Sendable {
  case table
  case wide
  case json
  case yaml
  case name

  /// Whether it is for people, who are told when there is nothing.
  var isTable: Bool { self == .table || self == .wide }

  /// - Parameter now: seconds since 1970.
  func text<Report: StatusReport>(
    _ reports: [Report], now: Int, isColoured: Bool = false
  ) throws -> String {
    switch self {
    case .table, .wide:
      return Report.table(
        reports, now: now, TextTable.Style(isWide: self == .wide, isColoured: isColoured))
    case .json:
      // JSON allows the C1 controls as they are, and terminals obey them.
      return Report.json(reports, now: now).unicodeScalars.lazy.map {
        (0x7f...0x9f).contains($0.value) ? "\\u00\(String($0.value, radix: 16))" : String($0)
      }.joined()
    case .yaml: return try JSONValue(parsing: Report.json(reports, now: now)).yaml
    case .name:
      // Others read these line by line, and release what stands there.
      return reports.filter(\.hasPlainKey).map { $0.key.description + "\n" }.joined()
    }
  }
}
