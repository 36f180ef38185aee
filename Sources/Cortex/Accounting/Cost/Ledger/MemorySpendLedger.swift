import Core
import Synchronization

/// Keeps the spend of a single replica in memory.
final class MemorySpendLedger: SpendLedger {
  /// The limit on the rows of all accounts per period, as `LedgerRow.maximumCount` is for one.
  private static let maximumRows = 20_000

  private struct Page {
    var accounts: [String: [String: SpendTotals]] = [:]
    var rows = 0
    var expiry = Duration.zero

    mutating func add(_ entry: LedgerEntry, cost: Money) {
      var account = entry.account
      var name = entry.row.name
      let count = accounts[account]?.count ?? 0
      if accounts[account]?[name] == nil, count >= LedgerRow.maximumCount || rows >= maximumRows {
        name = entry.row.nameWithoutEndUser
      }
      if accounts[account]?[name] == nil {
        if count >= 2 * LedgerRow.maximumCount || rows >= 2 * maximumRows { name = LedgerRow.other }
        if rows >= 2 * maximumRows { account = LedgerRow.other }
      }
      let totals = accounts[account]?[name] ?? SpendTotals()
      if totals.requests == 0 { rows += 1 }
      accounts[account, default: [:]][name] =
        totals
        + SpendTotals(
          cost: cost, requests: 1, inputTokens: entry.inputTokens, cachedTokens: entry.cachedTokens,
          outputTokens: entry.outputTokens)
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
