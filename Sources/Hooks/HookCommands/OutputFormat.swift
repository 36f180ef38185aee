import Core
import HookStatus
import PodContract

/// The formats of `status --output`, named as in `kubectl get`.
package enum OutputFormat: String, CaseIterable, Sendable {
  case table
  case wide
  case json
  case name

  var isTable: Bool { self == .table || self == .wide }

  /// Formats the reports. `now` is Unix time in seconds.
  func text(_ result: StatusResult, now: Int, isColored: Bool = false) -> String {
    switch self {
    case .table, .wide:
      let style = TextTable.Style(isWide: self == .wide, isColored: isColored)
      return StatusTables(of: result.resource, now: now, style).text(result.reports)
    case .json:
      // Escape C1 control characters, which JSON allows but terminals interpret.
      return StatusJSON(now: now).text(result.reports).unicodeScalars.lazy.map {
        (0x7f...0x9f).contains($0.value) ? "\\u00\(String($0.value, radix: 16))" : String($0)
      }.joined()
    case .name:
      // Scripts pass each line to `release`, so omit keys that could forge a line.
      return result.reports.filter(\.hasPlainKey).map { $0.key.description + "\n" }.joined()
    }
  }
}
