import Core
import Synchronization

/// Keeps each user's LLM token budget in memory, for a single replica: a sliding window of usage,
/// and *holds*, the tokens reserved for requests in flight until `settle` charges their real usage.
///
/// Users with an empty window are evicted. At the user limit, new users get an error; existing
/// budgets are never discarded.
final class MemoryTokenBudgetStore: TokenBudgetStore {
  struct Configuration: Sendable {
    /// The limit on users who have usage in the window or requests in flight.
    var maximumUsers = 100_000
    /// The limit on requests in flight per user.
    var maximumHolds = 10_000
  }

  private static let sweepMilliseconds: Int64 = 10_000

  private struct Key: Hashable, Sendable {
    let user: SHA256Hash
    let windowMilliseconds: Int64

    init(_ reservation: TokenReservation) {
      user = reservation.user
      windowMilliseconds = reservation.limit.windowMilliseconds
    }
  }

  private struct State {
    var windows: [Key: TokenWindow] = [:]
    var nextSweep: Int64 = 0

    mutating func evictIdleUsers(now: Int64) {
      guard now >= nextSweep else { return }
      nextSweep = now + sweepMilliseconds
      for index in windows.values.indices { windows.values[index].removeExpired(now: now) }
      windows = windows.filter { !$0.value.isEmpty }
    }
  }

  private let configuration: Configuration
  private let ledger: MemorySpendLedger?
  private let time: any TimeSource
  private let state = Mutex(State())

  init(
    configuration: Configuration = Configuration(), ledger: MemorySpendLedger? = nil,
    time: any TimeSource = SystemTime()
  ) {
    self.configuration = configuration
    self.ledger = ledger
    self.time = time
  }

  var userCount: Int { state.withLock { $0.windows.count } }

  func admit(
    _ reservation: TokenReservation, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    try withWindow(for: reservation) { window, now in
      window.admit(
        reservation, holdFor: holdFor, maximumHolds: configuration.maximumHolds, now: now)
    }
  }

  func renew(_ reservation: TokenReservation, holdFor: Duration) async throws(BudgetError) {
    try withWindow(for: reservation) { $0.renew(reservation, holdFor: holdFor, now: $1) }
  }

  @discardableResult
  func settle(_ reservation: TokenReservation, used: Int) async throws(BudgetError) -> BudgetStatus
  {
    let status = try withWindow(for: reservation) { window, now in
      window.settle(reservation, used: used, now: now)
      return window.status(reservation.limit, now: now)
    }
    if let entry = reservation.ledgerEntry {
      ledger?.record(entry, cost: Money(billionths: Tokens.clamped(used)))
    }
    return status
  }

  private func withWindow<Result: Sendable>(
    for reservation: TokenReservation, _ body: (inout TokenWindow, Int64) -> Result
  ) throws(BudgetError) -> Result {
    let key = Key(reservation)
    return try state.withLock { state throws(BudgetError) in
      // Read the clock under the lock, so that a window never sees time go backward.
      let now = time.now.inMilliseconds
      state.evictIdleUsers(now: now)
      if state.windows[key] != nil {
        return body(&state.windows[key, default: TokenWindow(reservation.limit)], now)
      }
      var window = TokenWindow(reservation.limit)
      let result = body(&window, now)
      if window.isEmpty { return result }
      guard state.windows.count < configuration.maximumUsers else {
        throw BudgetError(
          "token budgets: the limit of \(configuration.maximumUsers) users is reached",
          reservation: reservation)
      }
      state.windows[key] = window
      return result
    }
  }
}
