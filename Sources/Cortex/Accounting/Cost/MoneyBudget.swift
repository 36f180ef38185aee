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
}
