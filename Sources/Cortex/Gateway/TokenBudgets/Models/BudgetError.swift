/// The store could not decide or count.
struct BudgetError: Error, Sendable, CustomStringConvertible {
  enum Kind: Sendable, Hashable {
    /// The store cannot be reached, or answers with an error.
    case unavailable
    /// No answer within the deadline.
    case timedOut
    /// The calling task was cancelled: neither a failure nor an answer.
    case cancelled
    /// The store in memory keeps track of as many users as it may.
    case tooManyUsers
  }

  let kind: Kind
  /// What was tried and what came of it; without the user.
  let message: String
  /// The store may have done it, or do it yet.
  let mayHaveRun: Bool
  /// What to settle with: that of the failed settlement, or a new one if admitting failed.
  var reservation: TokenReservation
  let cause: (any Error)?

  init(
    _ kind: Kind, _ message: String, mayHaveRun: Bool = false, reservation: TokenReservation,
    cause: (any Error)? = nil
  ) {
    self.kind = kind
    self.message = message
    self.mayHaveRun = mayHaveRun
    self.reservation = reservation
    self.cause = cause
  }

  /// Whether to settle once more cannot count twice.
  var isRepeatable: Bool {
    reservation.isHeld || reservation.mayBeHeldUntil != nil || !mayHaveRun
  }

  var description: String { message }
}
