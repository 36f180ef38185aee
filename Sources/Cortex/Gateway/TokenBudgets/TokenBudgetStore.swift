/// Where it is counted what users have used, and what is held for requests under way.
///
/// A request takes two steps: `admit(_:limit:estimate:holdFor:)` before it, which holds its
/// estimate, and `settle(_:used:keepFor:)` with what it really used. The hold of one whose process
/// died ends by itself.
protocol TokenBudgetStore: Sendable {
  /// Lets a request through if what was used in the window, what is held, and its estimate are no
  /// more than the limit; in one step, so that requests at once share one budget exactly.
  ///
  /// Every request holds one token at least: without estimates, what comes out above the limit is
  /// what the requests in flight use, and there are no more of those than tokens were left.
  ///
  /// - Parameters:
  ///   - user: any text. The same user with another interval has another budget; another number of
  ///     tokens is the same budget with another limit.
  ///   - estimate: the most that the request is expected to use; nil: unknown.
  ///   - holdFor: when the hold ends if nobody settles: the longest that the request may take.
  /// - Throws: if the store could not decide. The error brings a reservation: who serves the request
  ///   all the same settles with it, and who does not settles it with 0.
  func admit(
    _ user: String, limit: TokenLimit, estimate: Int?, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission

  /// Counts what a request used, as used now, and gives back what was held for it beyond that.
  ///
  /// Numbers are totals of the request, so a settlement whose answer got lost is repeated as it was
  /// and counts once. What was counted stays: a smaller number than before changes nothing. A hold
  /// that ended by itself, or that the store lost, is no obstacle: what was used counts in full
  /// (where such a settlement is repeated with the same reservation, twice).
  ///
  /// - Parameters:
  ///   - reservation: of the admission, or of the last settlement.
  ///   - used: by the request up to now; after a failure 0.
  ///   - keepFor: nil ends the request. Otherwise it goes on, and what is left of its hold is held
  ///     for that long from now.
  func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Duration?
  ) async throws(BudgetError) -> TokenSettlement
}

extension TokenBudgetStore {
  /// Settles for good.
  @discardableResult
  func settle(
    _ reservation: TokenReservation, used: Int
  ) async throws(BudgetError) -> TokenSettlement {
    try await settle(reservation, used: used, keepFor: nil)
  }
}
