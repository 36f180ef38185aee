/// Stores each user's LLM token usage, and the *holds* (reserved tokens) of requests in flight.
///
/// `admit` places a hold on a request's estimated tokens, and `settle` replaces it with the actual
/// usage. If the process dies in between, the hold expires.
protocol TokenBudgetStore: Sendable {
  /// Admits a request if the used, held and required tokens together are within the limit. This is
  /// atomic, so concurrent requests share a budget exactly.
  ///
  /// Every request holds at least one token. So even without estimates, no more requests are in
  /// flight than there were tokens left.
  ///
  /// - Parameters:
  ///   - reservation: A new one. Its user has one budget per interval length, whatever the limit.
  ///   - holdFor: How long the hold lasts if it is never settled.
  /// - Throws: If the store could not decide. The error carries a reservation, which the caller
  ///   must settle: with the usage if it serves the request anyway, or else with 0.
  func admit(
    _ reservation: TokenReservation, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission

  /// Charges a request's usage at the current time and releases the rest of its hold.
  ///
  /// `used` is cumulative, so repeating a settlement counts once, and a smaller number changes
  /// nothing. If the hold has expired or the store has lost it, the usage still counts in full;
  /// only then does a repetition with the same reservation count twice. A charge with a
  /// `LedgerEntry` that failed never does, if it is repeated with the error's reservation.
  ///
  /// - Parameters:
  ///   - reservation: From the admission or the previous settlement.
  ///   - used: The request's total so far; 0 after a failure.
  ///   - keepFor: How long to keep holding the remainder, or `nil` if the request has ended.
  func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Duration?
  ) async throws(BudgetError) -> TokenSettlement
}

extension TokenBudgetStore {
  /// Settles a request that has ended.
  @discardableResult
  func settle(
    _ reservation: TokenReservation, used: Int
  ) async throws(BudgetError) -> TokenSettlement {
    try await settle(reservation, used: used, keepFor: nil)
  }
}
