/// The response headers that describe the caller's token budget.
struct RateLimitHeaders: Sendable, Hashable {
  var limit: String
  var remaining: String
  /// The time until the budget is full again, in OpenAI's format: `6m30s`.
  var reset: String
  /// Whole seconds; `nil` if the request was admitted or waiting would not help.
  var retryAfter: String?

  init(_ status: BudgetStatus) {
    limit = String(status.limit.tokens)
    remaining = String(status.remaining)
    reset = Self.duration(status.timeUntilReset)
  }

  init(_ admission: TokenAdmission) {
    self.init(admission.status)
    if case .refused(let refusal) = admission { retryAfter = refusal.retryAfter.map(Self.seconds) }
  }

  var headers: [(name: String, value: String)] {
    var headers = [
      (name: "X-RateLimit-Limit-Tokens", value: limit),
      (name: "X-RateLimit-Remaining-Tokens", value: remaining),
      (name: "X-RateLimit-Reset", value: reset),
    ]
    if let retryAfter { headers.append((name: "Retry-After", value: retryAfter)) }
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
