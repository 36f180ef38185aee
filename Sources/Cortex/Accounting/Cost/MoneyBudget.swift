/// The money that a user, an API key or a team may spend per calendar period.
struct MoneyBudget: Sendable, Hashable {
  /// Whose budget it is. The raw values are those of the metric's label.
  enum Scope: String {
    case user, key, team
  }

  /// `nil` if spend is only recorded.
  var limit: Money?
  /// `nil` means the server's default.
  var period: Period.Length?
  /// The ID under which the spend is counted.
  let id: String
  /// The account of the ledger that records it.
  let account: String
  var scope = Scope.user

  /// Returns a reservation that any rest of the budget admits.
  func reservation(of amount: Money, in period: Period) -> TokenReservation {
    let limit = limit ?? .maximum
    var reservation = TokenReservation(
      "\(period.name):\(id)", account: account,
      limit: TokenLimit(tokens: limit.billionths, interval: period.length.maximum),
      estimate: min(amount, limit).billionths, required: 1)
    reservation.period = period
    return reservation
  }
}
