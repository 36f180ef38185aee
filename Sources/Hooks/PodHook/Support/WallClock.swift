import FoundationEssentials
import Glibc

/// The time of day, for messages and reports. Leases never depend on it.
package enum WallClock {
  /// The current Unix time.
  package static var now: (seconds: Int, ms: Int) {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return (time.tv_sec, time.tv_nsec / 1_000_000)
  }

  /// Formats Unix time as RFC 3339 in UTC, such as `2026-11-21T09:00:00.123Z`.
  static func timestamp(seconds: Int, milliseconds: Int = 0) -> String {
    // The extra quarter millisecond keeps floating-point error out of the last digit.
    let date = Date(timeIntervalSince1970: Double(seconds) + (Double(milliseconds) + 0.25) / 1000)
    return Date.ISO8601FormatStyle(includingFractionalSeconds: true).format(date)
  }
}
