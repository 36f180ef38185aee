/// A failure of the store (Redis or memory) that counts each user's LLM tokens.
struct BudgetError: Error, Sendable, CustomStringConvertible {
  enum Kind: Sendable, Hashable {
    /// The store is unreachable or replied with an error.
    case unavailable
    case timedOut
    /// The calling task was cancelled, which says nothing about the store.
    case cancelled
    /// The in-memory store has reached its user limit.
    case tooManyUsers
  }

  let kind: Kind
  /// Never contains the user's name.
  let message: String
  /// Whether the store may have applied the operation, or may still apply it.
  let mayHaveRun: Bool
  /// The token reservation that must still be settled (charged and released): the one passed in, or
  /// a new one if reserving failed.
  var reservation: TokenReservation

  init(
    _ kind: Kind, _ message: String, mayHaveRun: Bool = false, reservation: TokenReservation
  ) {
    self.kind = kind
    self.message = message
    self.mayHaveRun = mayHaveRun
    self.reservation = reservation
  }

  /// Whether the settlement can be retried without counting twice.
  var isRepeatable: Bool {
    reservation.isHeld || reservation.mayBeHeldUntil != nil || reservation.ledgerEntry != nil
      || !mayHaveRun
  }

  var description: String { message }
}
