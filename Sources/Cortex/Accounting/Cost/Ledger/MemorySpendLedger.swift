import Core
import Synchronization

/// Keeps the spend of a single replica in memory.
final class MemorySpendLedger: SpendLedger {
  /// The limit on combinations of account and model per period. Further ones count as `other`.
  private static let maximumRows = 20_000

  private struct Page {
    var accounts: [String: [String: SpendTotals]] = [:]
    var rows = 0
    var expiry = Duration.zero

    mutating func add(_ entry: LedgerEntry, cost: Money) {
      var account = entry.account
      var model = entry.model
      if accounts[account]?[model] == nil {
        if accounts[account]?.count ?? 0 >= LedgerEntry.maximumModels { model = LedgerEntry.other }
        if rows >= maximumRows { (account, model) = (LedgerEntry.other, LedgerEntry.other) }
      }
      var totals = accounts[account]?[model] ?? SpendTotals()
      if totals.requests == 0 { rows += 1 }
      totals.cost = totals.cost + cost
      totals.requests += 1
      totals.inputTokens += min(entry.inputTokens, .max - totals.inputTokens)
      totals.outputTokens += min(entry.outputTokens, .max - totals.outputTokens)
      accounts[account, default: [:]][model] = totals
    }
  }

  private let pages = Mutex<[Period: Page]>([:])

  func record(_ entry: LedgerEntry, cost: Money) {
    let now = SystemTime().now
    pages.withLock { pages in
      for period in entry.periods {
        if pages[period] == nil { pages = pages.filter { $0.value.expiry > now } }
        pages[period, default: Page()].add(entry, cost: cost)
        pages[period]?.expiry = now + period.length.retention
      }
    }
  }

  func spend(of account: String, in period: Period) -> [String: SpendTotals] {
    pages.withLock { $0[period]?.accounts[account] ?? [:] }
  }

  func accounts(in period: Period, after cursor: String, limit: Int) -> [String] {
    let accounts = pages.withLock { pages in pages[period].map { Array($0.accounts.keys) } ?? [] }
    let following = accounts.filter { cursor.utf8.lexicographicallyPrecedes($0.utf8) }
    return Array(following.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.prefix(limit))
  }
}
