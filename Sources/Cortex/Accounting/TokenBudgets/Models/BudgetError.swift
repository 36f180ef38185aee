/// A failure of the store (Redis or memory) that counts each user's LLM tokens, or the
/// cancellation of a call to it.
struct BudgetError: Error, Sendable, CustomStringConvertible {
  /// Never contains the user's name.
  let message: String
  /// Whether the store may have applied the operation, or may still apply it.
  let mayHaveRun: Bool
  /// The reservation that must still be settled (charged and released).
  private(set) var reservation: TokenReservation

  init(_ message: String, mayHaveRun: Bool = false, reservation: TokenReservation) {
    self.message = message
    self.mayHaveRun = mayHaveRun
    self.reservation = reservation
    if mayHaveRun { self.reservation.isUnanswered = true }
  }

  var description: String { message }
}
