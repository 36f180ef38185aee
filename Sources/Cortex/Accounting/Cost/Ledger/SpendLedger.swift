/// Reads what each user has spent per model, day and month.
///
/// The budget store writes the ledger in the same step as it charges a reservation that has a
/// `LedgerEntry`. A repeated settlement therefore appears once.
protocol SpendLedger: Sendable {
  /// Returns the totals by model.
  ///
  /// - Parameter account: See `Caller.account`.
  func spend(of account: String, in period: Period) async throws -> [String: SpendTotals]

  /// Returns the accounts that have spent something and sort after `cursor`, in byte order.
  func accounts(in period: Period, after cursor: String, limit: Int) async throws -> [String]
}

/// What the ledger records about one charge, besides its amount.
struct LedgerEntry: Sendable, Hashable {
  /// Clients choose model names. Those beyond this number per account and period count as `other`.
  static let maximumModels = 200
  static let other = "other"

  let account: String
  let model: String
  /// The day and the month in which the request was admitted.
  let periods: [Period]
  var inputTokens = 0
  var outputTokens = 0

  /// - Parameter time: Unix seconds.
  init(account: String, model: String?, time: Int64) {
    self.account = account
    self.model = model.flatMap { (1...128).contains($0.utf8.count) ? $0 : nil } ?? Self.other
    periods = Period.Length.allCases.map { Period($0, containing: time) }
  }
}

/// The sums of one account, model and period.
struct SpendTotals: Sendable, Hashable {
  var cost = Money.zero
  var requests = 0
  var inputTokens = 0
  var outputTokens = 0
}
