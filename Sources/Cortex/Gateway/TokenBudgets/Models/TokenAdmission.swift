/// What became of a request for tokens.
enum TokenAdmission: Sendable, Hashable {
  /// The request may go on, and is settled after it.
  case admitted(TokenReservation, BudgetStatus)
  case refused(TokenRefusal)

  /// How the budget stands with this request held, if it was admitted.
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

/// Why a request has to wait, and for how long.
struct TokenRefusal: Sendable, Hashable {
  enum Reason: Sendable, Hashable {
    /// What was used and what is held leave too little.
    case exhausted
    /// The estimate alone is above the limit: it would never be admitted.
    case tooLarge
    /// As many requests of this user are in flight as are kept track of.
    case tooManyInFlight
  }

  let reason: Reason
  let status: BudgetStatus
  /// The time until which the same request is certainly refused, unless another gives back what it
  /// has not used. Zero: it depends on requests in flight alone. Nil: waiting does not help.
  let retryAfter: Duration?
}

/// What came of settling.
struct TokenSettlement: Sendable, Hashable {
  /// For the next settlement of the same request.
  let reservation: TokenReservation
  let status: BudgetStatus
}

/// How a user's budget stands at the moment.
struct BudgetStatus: Sendable, Hashable {
  let limit: TokenLimit
  /// Used in the window; more than the limit if requests used more than was held for them.
  let used: Int
  /// Held for requests under way.
  let held: Int
  /// Until there can be room for one token more: what is held may be given back at any time, so it
  /// is not waited for. Nil: never, as the limit is 0.
  let timeUntilAvailable: Duration?
  /// Until the budget is whole again if nothing more is asked, and what is held is used now.
  let timeUntilReset: Duration

  var remaining: Int { max(0, limit.tokens - used - held) }
}
