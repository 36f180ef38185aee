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
  /// The month, such as `2027-01`, in which a key got this budget in place of its owner's. Until that
  /// month ends, its spend is counted where it was before.
  var inheritedMonth: String?

  /// Returns the ID of the counter for one period.
  func counter(in period: Period) -> String {
    "\(period.name):\(inheritedMonth.map(period.name.hasPrefix) == true ? account : id)"
  }
}
