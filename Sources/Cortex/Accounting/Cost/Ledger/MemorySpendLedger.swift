import Core
import Synchronization

/// Keeps the spend of a single replica in memory.
final class MemorySpendLedger: SpendLedger {
  /// The limit on the rows of all accounts per period, as `LedgerRow.maximumCount` is for one.
  private static let maximumRows = 20_000

  private struct Page {
    var accounts: [String: [String: SpendTotals]] = [:]
    var rows = 0
    let expiry: Duration

    mutating func add(_ charge: SpendTotals, of entry: LedgerEntry, named name: String) {
      if accounts[entry.account]?[name]?.add(charge) != nil { return }
      var account = entry.account
      var name = name
      let count = accounts[account]?.count ?? 0
      if count >= LedgerRow.maximumCount || rows >= maximumRows {
        name = entry.row.nameWithoutEndUser
      }
      if accounts[account]?[name] == nil {
        if count >= 2 * LedgerRow.maximumCount || rows >= 2 * maximumRows { name = LedgerRow.other }
        if rows >= 2 * maximumRows { account = LedgerRow.other }
      }
      if accounts[account]?[name] == nil { rows += 1 }
      accounts[account, default: [:]][name, default: SpendTotals()].add(charge)
    }
  }

  private let pages = Mutex<[Period: Page]>([:])

  func record(_ entry: LedgerEntry, cost: Money) {
    let name = entry.row.name
    let charge = entry.totals + SpendTotals(cost: cost)
    pages.withLock { pages in
      for period in entry.periods {
        if pages[period]?.add(charge, of: entry, named: name) != nil { continue }
        let now = SystemTime().now
        pages = pages.filter { $0.value.expiry > now }
        pages[period] = Page(expiry: now + period.length.maximum + period.length.retention)
        pages[period]?.add(charge, of: entry, named: name)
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
