/// The rate limiter's decision on a request. Admitting it places a *hold*: a reservation of its
/// estimated LLM tokens in the user's budget.
enum TokenAdmission: Sendable {
  /// The request may proceed. Afterwards it must be settled: charged for its real usage.
  case admitted(TokenReservation, BudgetStatus)
  case refused(TokenRefusal)

  /// The budget's status, including this request's hold if it was admitted.
  var status: BudgetStatus {
    switch self {
    case .admitted(_, let status): status
    case .refused(let refusal): refusal.status
    }
  }

  var reservation: TokenReservation? {
    if case .admitted(let reservation, _) = self { reservation } else { nil }
  }

  var refusal: TokenRefusal? {
    if case .refused(let refusal) = self { refusal } else { nil }
  }
}

/// The budget that refused a request, and when to retry.
struct TokenRefusal: Sendable, Hashable {
  let status: BudgetStatus
  /// The minimum wait before a retry can succeed. It is zero if only requests in flight are in the
  /// way, and `nil` if waiting will not help.
  let retryAfter: Duration?
}

/// A snapshot of a user's budget.
struct BudgetStatus: Sendable, Hashable {
  let limit: TokenLimit
  /// The tokens used in the window. This exceeds the limit if requests used more than they held.
  let used: Int
  /// The tokens held for requests in flight.
  let held: Int
  /// The time until the budget is full again, if the held tokens are used now and no others.
  let timeUntilReset: Duration
  /// Whether the store had less than the reservation's `knownTotal`.
  var wasRaised = false

  var remaining: Int { max(0, limit.tokens - used - held) }
}
