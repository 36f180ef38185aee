/// The state of a budget in money in its current period.
package struct Balance: Sendable {
  package let limit: Money
  package let spent: Money
  /// `day` or `month`.
  package let period: String
  /// Unix seconds.
  let resetsAt: Int64
}
