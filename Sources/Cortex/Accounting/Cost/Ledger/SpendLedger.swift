/// Reads what each user has spent per day and month.
///
/// The budget store writes the ledger in the same step as it charges a reservation that has a
/// `LedgerEntry`. A repeated settlement therefore appears once.
protocol SpendLedger: Sendable {
  /// Returns the totals by the name of their `LedgerRow`.
  ///
  /// - Parameter account: See `Caller.account`.
  func spend(of account: String, in period: Period) async throws -> [String: SpendTotals]

  /// Returns the accounts that have spent something and sort after `cursor`, in byte order.
  func accounts(in period: Period, after cursor: String, limit: Int) async throws -> [String]
}

/// What the ledger records about one charge, besides its amount. It is a class, because
/// reservations are copied often.
final class LedgerEntry: Sendable {
  let account: String
  let row: LedgerRow
  /// The day and the month in which the request was admitted.
  let periods: [Period]
  /// The counts of this one charge.
  let totals: SpendTotals

  /// - Parameter time: Unix seconds.
  init(account: String, row: LedgerRow, time: Int64, totals: SpendTotals = SpendTotals(requests: 1))
  {
    self.account = account
    self.row = row
    self.totals = totals
    periods = Period.Length.allCases.map { Period($0, containing: time) }
  }
}

/// The sums of some charges.
package struct SpendTotals: Sendable, Hashable {
  package var cost = Money.zero
  /// Each round of an agent counts as one.
  package var requests = 0
  package var inputTokens = 0
  /// The part of `inputTokens` that was read from a prompt cache.
  package var cachedTokens = 0
  package var outputTokens = 0
  /// The part of `requests` whose usage or price was estimated.
  package var estimatedRequests = 0

  mutating func add(_ other: Self) { self = self + other }

  /// Saturates instead of overflowing.
  package static func + (left: Self, right: Self) -> Self {
    Self(
      cost: left.cost + right.cost, requests: left.requests + right.requests,
      inputTokens: left.inputTokens + min(right.inputTokens, .max - left.inputTokens),
      cachedTokens: left.cachedTokens + min(right.cachedTokens, .max - left.cachedTokens),
      outputTokens: left.outputTokens + min(right.outputTokens, .max - left.outputTokens),
      estimatedRequests: left.estimatedRequests + right.estimatedRequests)
  }
}
