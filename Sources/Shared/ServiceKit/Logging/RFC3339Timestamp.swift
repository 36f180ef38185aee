import FoundationEssentials
import Glibc

/// Formats times as RFC 3339 in UTC with milliseconds: `2026-11-21T09:00:00.123Z`.
package enum RFC3339Timestamp {
  package static func now() -> String {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return text(seconds: time.tv_sec, milliseconds: time.tv_nsec / 1_000_000)
  }

  /// - Parameters:
  ///   - seconds: The Unix time.
  ///   - milliseconds: From 0 to 999.
  package static func text(seconds: Int, milliseconds: Int) -> String {
    // The fraction is appended separately because a `Date` cannot hold it exactly.
    var text = Date(timeIntervalSince1970: Double(seconds)).formatted(.iso8601)
    text.removeLast()
    text += ".\(String(1000 + milliseconds).dropFirst())Z"
    return text
  }
}
