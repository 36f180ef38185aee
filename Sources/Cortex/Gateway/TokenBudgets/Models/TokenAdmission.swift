/// What became of a request for tokens.
package enum TokenAdmission: Sendable, Hashable {
  /// The request may go on, and is settled after it.
  case admitted(TokenReservation, BudgetStanding)
  case refused(TokenRefusal)

  /// How the budget stands with this request held, if it was admitted.
  package var standing: BudgetStanding {
    switch self {
    case .admitted(_, let standing): standing
    case .refused(let refusal): refusal.standing
    }
  }

  package var reservation: TokenReservation? {
    if case .admitted(let reservation, _) = self { reservation } else { nil }
  }
}

/// Why a request has to wait, and for how long.
package struct TokenRefusal: Sendable, Hashable {
  package enum Reason: Sendable, Hashable {
    /// What was used and what is held leave too little.
    case spent
    /// The estimate alone is above the limit: it would never be admitted.
    case tooLarge
    /// As many requests of this user are in flight as are kept track of.
    case tooManyInFlight
  }

  package let reason: Reason
  package let standing: BudgetStanding
  /// The time until which the same request is certainly refused, unless another gives back what it
  /// has not used. Zero: it depends on requests in flight alone. Nil: waiting does not help.
  package let retryAfter: Duration?
}

/// What came of settling.
package struct TokenSettlement: Sendable, Hashable {
  /// For the next settlement of the same request.
  package let reservation: TokenReservation
  package let standing: BudgetStanding
}
