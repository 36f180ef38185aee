import Core
import JSON
import Synchronization

/// Keeps the spend of a single replica in memory.
final class MemorySpendLedger: SpendLedger, SavedTable {
  /// The limit on the rows of all accounts per period, as `LedgerRow.maximumCount` is for one.
  private static let maximumRows = 20_000

  private struct Place: Hashable {
    let period: Period
    var account: String
    var row: String
  }

  private struct Page {
    var accounts: [String: [String: SpendTotals]] = [:]
    var rows = 0
    /// Unix seconds.
    let expiry: Int

    /// Returns where the charge was counted, which is not `wanted` if there are too many rows.
    mutating func add(_ charge: SpendTotals, of entry: LedgerEntry, at wanted: Place) -> Place {
      if accounts[wanted.account]?[wanted.row]?.add(charge) != nil { return wanted }
      var place = wanted
      let count = accounts[place.account]?.count ?? 0
      if count >= LedgerRow.maximumCount || rows >= maximumRows {
        place.row = entry.row.nameWithoutEndUser
      }
      if self[place] == nil {
        if count >= 2 * LedgerRow.maximumCount || rows >= 2 * maximumRows {
          place.row = LedgerRow.other
        }
        if rows >= 2 * maximumRows { place.account = LedgerRow.other }
      }
      self[place] = (self[place] ?? SpendTotals()) + charge
      return place
    }

    subscript(place: Place) -> SpendTotals? {
      get { accounts[place.account]?[place.row] }
      set {
        if self[place] == nil { rows += 1 }
        accounts[place.account, default: [:]][place.row] = newValue
      }
    }

    /// The period, its expiry, the account, the row, and the numbers of `SpendTotals`.
    func record(at place: Place) -> [JSONValue] {
      let totals = self[place] ?? SpendTotals()
      let numbers = [
        totals.cost.billionths, totals.requests, totals.inputTokens, totals.cachedTokens,
        totals.outputTokens, totals.estimatedRequests,
      ]
      let names: [JSONValue] = [
        .string(place.period.name), .whole(expiry), .string(place.account), .string(place.row),
      ]
      return names + numbers.map { .whole($0) }
    }
  }

  private struct State {
    var pages: [Period: Page] = [:]
    /// The rows that are not saved yet. Nil unless they are saved.
    var changed: Set<Place>?
  }

  private let state = Mutex(State())

  func record(_ entry: LedgerEntry, cost: Money) {
    let name = entry.row.name
    let charge = entry.totals + SpendTotals(cost: cost)
    state.withLock { state in
      for period in entry.periods {
        let wanted = Place(period: period, account: entry.account, row: name)
        var place = state.pages[period]?.add(charge, of: entry, at: wanted)
        if place == nil {
          let now = SystemTime().unixSeconds
          let lifetime = period.length.maximum + period.length.retention
          state.pages = state.pages.filter { $0.value.expiry > now }
          state.pages[period] = Page(expiry: now + Int(lifetime.components.seconds))
          place = state.pages[period]?.add(charge, of: entry, at: wanted)
        }
        if let place { state.changed?.insert(place) }
      }
    }
  }

  func spend(of account: String, in period: Period) -> [String: SpendTotals] {
    state.withLock { $0.pages[period]?.accounts[account] ?? [:] }
  }

  func accounts(in period: Period, after cursor: String, limit: Int) -> [String] {
    let accounts = state.withLock { $0.pages[period].map { Array($0.accounts.keys) } ?? [] }
    let following = accounts.filter { cursor.utf8.lexicographicallyPrecedes($0.utf8) }
    return Array(following.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }.prefix(limit))
  }

  func takeChanges(_ body: ([JSONValue]) -> Void) {
    let records = state.withLock { state -> [[JSONValue]] in
      let places = exchange(&state.changed, with: []) ?? []
      let pages = state.pages
      return places.compactMap { pages[$0.period]?.record(at: $0) }
    }
    records.forEach(body)
  }

  func forEachRecord(_ body: ([JSONValue]) -> Void) {
    for (period, page) in state.withLock({ $0.pages }) {
      for (account, rows) in page.accounts {
        for row in rows.keys {
          body(page.record(at: Place(period: period, account: account, row: row)))
        }
      }
    }
  }

  func restore(_ fields: [JSONNode]) -> Bool {
    let numbers = fields.dropFirst(4).compactMap(\.integer).filter { $0 >= 0 }
    guard fields.count == 10, numbers.count == 6, let name = fields[0].string,
      let expiry = fields[1].integer, let account = fields[2].string, let row = fields[3].string
    else { return false }
    let totals = SpendTotals(
      cost: Money(billionths: numbers[0]), requests: numbers[1], inputTokens: numbers[2],
      cachedTokens: numbers[3], outputTokens: numbers[4], estimatedRequests: numbers[5])
    return state.withLock { state in
      // Parsing a date costs more than the rest of a record.
      let known = state.pages.keys.first { $0.name == name }
      guard let period = known ?? Period(parsing: name, now: 0) else { return false }
      let place = Place(period: period, account: account, row: row)
      state.pages[period, default: Page(expiry: expiry)][place] = totals
      return true
    }
  }
}
