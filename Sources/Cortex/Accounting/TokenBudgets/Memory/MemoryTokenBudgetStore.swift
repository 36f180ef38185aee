import Core
import HeapModule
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

  /// How often to check a window that has holds.
  static let sweepInterval = Duration.seconds(60)

  private struct Key: Hashable, Sendable {
    let user: SHA256Hash
    let windowMilliseconds: Int64

    init(_ reservation: TokenReservation) {
      user = reservation.user
      windowMilliseconds = reservation.limit.windowMilliseconds
    }
  }

  /// When to check whether a window has become empty.
  private struct Sweep: Comparable {
    let due: Int64
    let key: Key

    static func < (lhs: Sweep, rhs: Sweep) -> Bool { lhs.due < rhs.due }
  }

  private struct State {
    var windows: [Key: TokenWindow] = [:]
    /// Exactly one entry per window.
    var sweeps = Heap<Sweep>()

    /// Checks only a few windows per call, to keep the lock short.
    mutating func evictIdleUsers(now: Int64) {
      for _ in 0..<16 {
        guard let next = sweeps.min, next.due <= now else { return }
        let key = sweeps.removeMin().key
        windows[key]?.removeExpired(now: now)
        if let window = windows[key], !window.isEmpty {
          scheduleSweep(key, window, now: now)
        } else {
          windows[key] = nil
        }
      }
    }

    /// A window with requests in flight is checked sooner, because they may settle with no usage.
    mutating func scheduleSweep(_ key: Key, _ window: TokenWindow, now: Int64) {
      let soon = window.held > 0 ? now + sweepInterval.millisecondsRoundedUp : .max
      sweeps.insert(Sweep(due: min(window.occupiedUntil, soon), key: key))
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

  func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Duration?
  ) async throws(BudgetError) -> TokenSettlement {
    let (settlement, charged) = try withWindow(for: reservation) { window, now in
      window.removeExpired(now: now)
      let before = window.used
      let next = window.settle(
        reservation, used: Tokens.clamped(used), keepFor: keepFor?.clampedMilliseconds, now: now)
      let settlement = TokenSettlement(
        reservation: next.held(for: next.isHeld ? keepFor : nil),
        status: window.status(reservation.limit, now: now))
      return (settlement, window.used - before)
    }
    if let entry = reservation.ledgerEntry, charged > 0 || used == 0 {
      ledger?.record(entry, cost: Money(billionths: charged))
    }
    return settlement
  }

  private func withWindow<Result: Sendable>(
    for reservation: TokenReservation, _ body: (inout TokenWindow, Int64) -> Result
  ) throws(BudgetError) -> Result {
    let key = Key(reservation)
    return try state.withLock { state throws(BudgetError) in
      // Read the clock under the lock, so that a window never sees time go backward.
      let now = time.now.millisecondsRoundedDown
      state.evictIdleUsers(now: now)
      if state.windows[key] != nil {
        return body(&state.windows[key, default: TokenWindow(reservation.limit)], now)
      }
      var window = TokenWindow(reservation.limit)
      let result = body(&window, now)
      if window.isEmpty { return result }
      guard state.windows.count < configuration.maximumUsers else {
        throw BudgetError(
          .tooManyUsers,
          "token budgets: the limit of \(configuration.maximumUsers) users is reached",
          reservation: reservation)
      }
      state.scheduleSweep(key, window, now: now)
      state.windows[key] = window
      return result
    }
  }
}
