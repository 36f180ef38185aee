import Core
import HTTPClient
import NIOHTTP1

/// Parses the headers in which a provider says when to retry.
enum RetryAfter {
  private static let maximumSeconds = 86_400.0

  /// Returns a delay from zero to one day, or `nil` if neither header is valid.
  ///
  /// - Parameters:
  ///   - header: `Retry-After` (RFC 9110, section 10.2.3): a date, or seconds, which some providers
  ///     send with a fraction.
  ///   - milliseconds: The nonstandard `retry-after-ms`, which takes precedence.
  ///   - now: The Unix time.
  static func duration(
    header: String?, milliseconds: String? = nil, now: Int64 = Int64(SystemTime().unixSeconds)
  ) -> Duration? {
    func secondsUntil(_ date: String) -> Double? {
      HTTPDate.seconds(parsing: date.trimmingBlanks(), now: now).map { Double($0 - now) }
    }
    let seconds =
      milliseconds.flatMap(number).map { $0 / 1000 }
      ?? header.flatMap { number($0) ?? secondsUntil($0) }
    return seconds.map { .seconds(min(max($0, 0), maximumSeconds)) }
  }

  static func duration(in headers: HTTPHeaders) -> Duration? {
    duration(
      header: headers.first(name: "retry-after"),
      milliseconds: headers.first(name: "retry-after-ms"))
  }

  /// Accepts only digits and a decimal point, unlike `Double.init`.
  private static func number(_ text: String) -> Double? {
    let text = text.trimmingBlanks()
    guard text.utf8.count <= 32, text.allSatisfy("0123456789.".contains) else { return nil }
    return Double(text)
  }
}

extension HTTPUpstreamResponse {
  package var retryAfter: Duration? { RetryAfter.duration(in: headers) }
}
