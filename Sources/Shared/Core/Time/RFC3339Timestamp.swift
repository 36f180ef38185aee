import FoundationEssentials
import Synchronization

/// Formats times as RFC 3339 in UTC with milliseconds: `2026-11-21T09:00:00.123Z`.
package enum RFC3339Timestamp {
  /// The last second that was formatted. A calendar calculation costs more than the rest of a log
  /// line.
  private static let lastSecond = Mutex<(seconds: Int, text: String)?>(nil)

  /// - Parameter unixMilliseconds: The Unix time; not negative.
  package static func text(unixMilliseconds: Int) -> String {
    text(seconds: unixMilliseconds / 1000, milliseconds: unixMilliseconds % 1000)
  }

  /// - Parameters:
  ///   - seconds: The Unix time.
  ///   - milliseconds: From 0 to 999.
  package static func text(seconds: Int, milliseconds: Int) -> String {
    // The fraction is appended separately because a `Date` cannot hold it exactly.
    let separator = milliseconds < 10 ? ".00" : milliseconds < 100 ? ".0" : "."
    return dateAndTime(seconds) + (separator + String(milliseconds) + "Z")
  }

  /// Returns a Unix time without a fraction, as Kubernetes writes it.
  package static func text(seconds: Int) -> String { dateAndTime(seconds) + "Z" }

  /// The text up to the seconds, without a time zone.
  private static func dateAndTime(_ seconds: Int) -> String {
    if let last = lastSecond.withLock({ $0 }), last.seconds == seconds { return last.text }
    let text = String(Date(timeIntervalSince1970: Double(seconds)).formatted(.iso8601).dropLast())
    lastSecond.withLock { $0 = (seconds, text) }
    return text
  }
}
