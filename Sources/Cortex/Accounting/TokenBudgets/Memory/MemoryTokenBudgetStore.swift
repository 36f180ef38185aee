import Core
import JSON
import Synchronization

/// Keeps each user's LLM token budget in memory, for a single replica: a sliding window of usage,
/// and *holds*, the tokens reserved for requests in flight until `settle` charges their real usage.
///
/// Users with an empty window are evicted. At the user limit, new users get an error; existing
/// budgets are never discarded.
final class MemoryTokenBudgetStore: TokenBudgetStore, SavedTable {
  struct Configuration: Sendable {
    /// The limit on users who have usage in the window or requests in flight.
    var maximumUsers = 100_000
    /// The limit on requests in flight per user.
    var maximumHolds = 10_000
    /// Whether buckets are numbered from 1970, so that they mean the same after a restart.
    var countsFromUnixEpoch = false
  }

  private static let sweepMilliseconds: Int64 = 10_000

  private struct Key: Hashable, Sendable {
    let user: SHA256Hash
    let windowMilliseconds: Int64
  }

  private struct State {
    var windows: [Key: TokenWindow] = [:]
    var nextSweep: Int64 = 0
    /// The windows with charges that are not saved yet. Nil unless they are saved.
    var changed: Set<Key>?
    var saveNow: (@Sendable () async -> Bool)?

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
  /// What is added to the monotonic clock, in milliseconds.
  private let origin: Int64
  private let state = Mutex(State())

  init(
    configuration: Configuration = Configuration(), ledger: MemorySpendLedger? = nil,
    time: any TimeSource = SystemTime()
  ) {
    self.configuration = configuration
    self.ledger = ledger
    self.time = time
    origin =
      configuration.countsFromUnixEpoch ? Int64(time.unixMilliseconds) - time.now.inMilliseconds : 0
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
    let status = try withWindow(for: reservation, isCharged: used > 0) { window, now in
      window.settle(reservation, used: used, now: now)
      return window.status(reservation.limit, now: now)
    }
    if let entry = reservation.ledgerEntry {
      ledger?.record(entry, cost: Money(billionths: Tokens.clamped(used)))
    }
    // A budget in money stays spent after a crash.
    if used > 0, reservation.period != nil, status.used >= status.limit.tokens {
      _ = await state.withLock { $0.saveNow }?()
    }
    return status
  }

  func setSaving(_ saveNow: @escaping @Sendable () async -> Bool) {
    state.withLock { $0.saveNow = saveNow }
  }

  func takeChanges(_ body: ([JSONValue]) -> Void) {
    let changed = state.withLock { state -> [(Key, [TokenWindow.Bucket])] in
      let keys = exchange(&state.changed, with: []) ?? []
      let windows = state.windows
      return keys.map { ($0, windows[$0]?.buckets ?? []) }
    }
    for (key, buckets) in changed { body(Self.record(key, buckets)) }
  }

  func forEachRecord(_ body: ([JSONValue]) -> Void) {
    for (key, window) in state.withLock({ $0.windows }) where !window.buckets.isEmpty {
      body(Self.record(key, window.buckets))
    }
  }

  func restore(_ fields: [JSONNode]) -> Bool {
    guard fields.count == 3, let user = fields[0].string.flatMap(SHA256Hash.init(parsing:)),
      let length = fields[1].integer
    else { return false }
    var window = TokenWindow(TokenLimit(tokens: 0, interval: .milliseconds(length)))
    let now = self.now
    for bucket in fields[2].elements {
      let numbers = bucket.elements.compactMap(\.integer)
      guard numbers.count == 2, numbers[0] >= 0 else { return false }
      // A bucket is in the future if the clock was set back.
      let index = min(Int64(numbers[0]), now / window.bucketMilliseconds)
      window.charge(numbers[1], now: index * window.bucketMilliseconds)
    }
    let key = Key(user: user, windowMilliseconds: window.windowMilliseconds)
    state.withLock { [window] in $0.windows[key] = window }
    return true
  }

  /// The user's hash, the window's length in milliseconds, and the number and the tokens of each bucket.
  private static func record(_ key: Key, _ buckets: [TokenWindow.Bucket]) -> [JSONValue] {
    let pairs = buckets.map { JSONValue.array([.whole($0.index), .whole($0.tokens)]) }
    return [.string(key.user.text), .whole(key.windowMilliseconds), .array(pairs)]
  }

  private var now: Int64 { time.now.inMilliseconds + origin }

  private func withWindow<Result: Sendable>(
    for reservation: TokenReservation, isCharged: Bool = false,
    _ body: (inout TokenWindow, Int64) -> Result
  ) throws(BudgetError) -> Result {
    let key = Key(user: reservation.user, windowMilliseconds: reservation.limit.windowMilliseconds)
    return try state.withLock { state throws(BudgetError) in
      // Read the clock under the lock, so that a window never sees time go backward.
      let now = self.now
      state.evictIdleUsers(now: now)
      if isCharged { state.changed?.insert(key) }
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
