import Core
import ServiceKit

/// Formats times and counts for a status page.
package enum HumanFormat {
  /// Formats a duration with at most two units, such as `2 h 5 min`.
  package static func time(_ seconds: Int) -> String {
    let seconds = max(seconds, 0)
    switch seconds {
    case ..<60: return "\(seconds) s"
    case ..<600: return join(seconds / 60, "min", seconds % 60, "s")
    case ..<3600: return "\(seconds / 60) min"
    case ..<86_400: return join(seconds / 3600, "h", seconds / 60 % 60, "min")
    default: return join(seconds / 86_400, "d", seconds / 3600 % 24, "h")
    }
  }

  /// Formats an age with one unit, such as `2 h ago`.
  package static func ago(_ seconds: Int) -> String {
    switch seconds {
    case ..<2: "just now"
    case ..<60: "\(seconds) s ago"
    case ..<3600: "\(seconds / 60) min ago"
    case ..<86_400: "\(seconds / 3600) h ago"
    default: "\(seconds / 86_400) d ago"
    }
  }

  /// Formats Unix time, such as `2026-11-21 09:00:00 UTC`.
  package static func timestamp(_ seconds: Int) -> String {
    let text = RFC3339Timestamp.text(seconds: seconds, milliseconds: 0)
    return "\(text.prefix(10)) \(text.dropFirst(11).prefix(8)) UTC"
  }

  private static func join(_ first: Int, _ unit: String, _ second: Int, _ other: String) -> String {
    second == 0 ? "\(first) \(unit)" : "\(first) \(unit) \(second) \(other)"
  }

  /// Formats a number with thousands separators.
  package static func count(_ number: Int) -> String {
    var text = ""
    for (index, digit) in String(number).reversed().enumerated() {
      if index > 0, index % 3 == 0, digit != "-" { text.append(",") }
      text.append(digit)
    }
    return String(text.reversed())
  }

  package static func count(_ number: Int, _ one: String, _ many: String) -> String {
    "\(count(number)) \(number == 1 ? one : many)"
  }
}
