/// Stores each user's LLM token usage, and the *holds* (reserved tokens) of requests in flight.
///
/// `admit` places a hold on a request's estimated tokens, and `settle` replaces it with the actual
/// usage. If the process dies in between, nobody renews the hold, and it expires.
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

  /// Makes a hold last for `holdFor` from now, unless it has expired or been settled.
  func renew(_ reservation: TokenReservation, holdFor: Duration) async throws(BudgetError)

  /// Charges a request's usage at the current time, and releases its hold if it still has one.
  ///
  /// - Throws: If the store has not confirmed it. Repeat it with the error's reservation, and the
  ///   usage counts once.
  @discardableResult
  func settle(_ reservation: TokenReservation, used: Int) async throws(BudgetError) -> BudgetStatus
}
