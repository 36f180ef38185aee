/// The response headers that describe the caller's token budget.
enum RateLimitHeaders {
  /// `Retry-After` is missing if the request was admitted, or if waiting would not help.
  static func describing(_ admission: TokenAdmission) -> [(name: String, value: String)] {
    let status = admission.status
    var headers = [
      (name: "X-RateLimit-Limit-Tokens", value: String(status.limit.tokens)),
      (name: "X-RateLimit-Remaining-Tokens", value: String(status.remaining)),
      (name: "X-RateLimit-Reset", value: duration(status.timeUntilReset)),
    ]
    if let delay = admission.refusal?.retryAfter {
      headers.append((name: "Retry-After", value: seconds(delay)))
    }
    return headers
  }

  /// Formats a duration as `17ms`, `1s`, `6m0s` or `1h0m30s`, rounding up. The minimum is `0s`.
  static func duration(_ duration: Duration) -> String {
    let milliseconds = max(0, duration.millisecondsRoundedUp)
    if (1..<1000).contains(milliseconds) { return "\(milliseconds)ms" }
    let seconds = (milliseconds + 999) / 1000
    let hours = seconds / 3600
    let minutes = seconds / 60 % 60
    if hours > 0 { return "\(hours)h\(minutes)m\(seconds % 60)s" }
    return minutes > 0 ? "\(minutes)m\(seconds % 60)s" : "\(seconds)s"
  }

  /// Formats `Retry-After` (RFC 9110, section 10.2.3). It rounds up to at least 1, because some
  /// clients ignore 0.
  static func seconds(_ duration: Duration) -> String {
    String(max(1, (max(0, duration.millisecondsRoundedUp) + 999) / 1000))
  }
}
