/// The state of a budget in money in its current period.
package struct Balance: Sendable {
  package let limit: Money
  package let spent: Money
  /// `day` or `month`.
  package let period: String
  /// Unix seconds.
  let resetsAt: Int64

  /// The part of the limit that is spent, from 0 to 1.
  package var share: Double { spent < limit ? spent.approximation / limit.approximation : 1 }
}
