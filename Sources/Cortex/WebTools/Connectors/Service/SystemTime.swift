import Core
import Glibc

/// Seconds since 1970.
package enum SystemTime {
  package static var now: Int64 { Int64(time(nil)) }

  /// `2027-01-31 12:00 UTC`.
  static func text(_ seconds: Int64) -> String {
    var time = time_t(seconds)
    var parts = tm()
    guard gmtime_r(&time, &parts) != nil else { return "at an unknown time" }
    func digits(_ number: Int32) -> String { (number < 10 ? "0" : "") + String(number) }
    let date = "\(Int(parts.tm_year) + 1900)-\(digits(parts.tm_mon + 1))-\(digits(parts.tm_mday))"
    return "\(date) \(digits(parts.tm_hour)):\(digits(parts.tm_min)) UTC"
  }

  /// The same of a time as in RFC 3339, `2027-01-31T12:00:00Z`, which services send in UTC.
  static func text(_ time: String?) -> String {
    guard let time, !time.isEmpty else { return "at an unknown time" }
    return time.prefix(16).replacing("T", with: " ").oneLine(to: 16) + " UTC"
  }
}
