/// The rate limiter's decision on a request. Admitting it places a *hold*: a reservation of its
/// estimated LLM tokens in the user's budget.
enum TokenAdmission: Sendable, Hashable {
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
}

/// Why a request was refused, and when to retry.
struct TokenRefusal: Sendable, Hashable {
  enum Reason: Sendable, Hashable {
    /// Usage and holds leave too few tokens.
    case exhausted
    /// The estimate alone exceeds the limit.
    case tooLarge
    /// The user has the maximum number of requests in flight.
    case tooManyInFlight
  }

  let reason: Reason
  let status: BudgetStatus
  /// The minimum wait before a retry can succeed. It is zero if only requests in flight are in the
  /// way, and `nil` if waiting will not help.
  let retryAfter: Duration?
}

/// The result of a settlement.
struct TokenSettlement: Sendable, Hashable {
  /// For the next settlement of the same request.
  let reservation: TokenReservation
  let status: BudgetStatus
}

/// A snapshot of a user's budget.
struct BudgetStatus: Sendable, Hashable {
  let limit: TokenLimit
  /// The tokens used in the window. This exceeds the limit if requests used more than they held.
  let used: Int
  /// The tokens held for requests in flight.
  let held: Int
  /// The time until one more token fits, ignoring holds; `nil` if the limit is 0.
  let timeUntilAvailable: Duration?
  /// The time until the budget is full again, if the held tokens are used now and no others.
  let timeUntilReset: Duration

  var remaining: Int { max(0, limit.tokens - used - held) }
}
