/// What an answer says of its user's budget.
struct RateLimitHeaders: Sendable, Hashable {
  var limit: String
  var remaining: String
  /// Until the budget is whole again, as OpenAI writes it: `6m30s`.
  var reset: String
  /// Whole seconds; nil where the request was not refused, or where waiting does not help.
  var retryAfter: String?

  init(_ status: BudgetStatus) {
    limit = String(status.limit.tokens)
    remaining = String(status.remaining)
    reset = Self.duration(status.timeUntilReset)
  }

  init(_ refusal: TokenRefusal) {
    self.init(refusal.status)
    retryAfter = refusal.retryAfter.map(Self.seconds)
  }

  init(_ admission: TokenAdmission) {
    switch admission {
    case .admitted(_, let status): self.init(status)
    case .refused(let refusal): self.init(refusal)
    }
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

  /// `17ms`, `1s`, `6m0s`, `1h0m30s`: rounded up, below a second to milliseconds and else to
  /// seconds. Zero and less is `0s`.
  static func duration(_ duration: Duration) -> String {
    let milliseconds = max(0, duration.millisecondsRoundedUp)
    if (1..<1000).contains(milliseconds) { return "\(milliseconds)ms" }
    let seconds = (milliseconds + 999) / 1000
    let (hours, minutes) = (seconds / 3600, seconds / 60 % 60)
    if hours > 0 { return "\(hours)h\(minutes)m\(seconds % 60)s" }
    return minutes > 0 ? "\(minutes)m\(seconds % 60)s" : "\(seconds)s"
  }

  /// Seconds as `Retry-After` has them (RFC 9110, section 10.2.3): rounded up, and at least 1, since
  /// some clients take 0 for nothing said.
  static func seconds(_ duration: Duration) -> String {
    String(max(1, (max(0, duration.millisecondsRoundedUp) + 999) / 1000))
  }
}
