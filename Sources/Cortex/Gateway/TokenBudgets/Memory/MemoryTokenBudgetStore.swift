import Synchronization

/// Budgets in this process's memory: for one replica, and for tests.
///
/// Users with nothing in the window leave by themselves; there are never more than the configuration
/// allows, and new ones are then an error rather than old ones forgotten.
package final class MemoryTokenBudgetStore: TokenBudgetStore {
  package struct Configuration: Sendable {
    /// With something in the window or in flight.
    package var maximumUsers = 100_000
    /// Requests of one user in flight.
    package var maximumHolds = 10_000

    package init() {}
  }

  /// After this the user of a request that failed may leave, though its hold would last longer.
  static let visitInterval = Duration.seconds(60)

  private struct Key: Hashable, Sendable {
    let user: UserDigest
    let length: Int64

    init(_ reservation: TokenReservation) {
      user = reservation.user
      length = reservation.limit.length
    }
  }

  private struct State {
    var windows: [Key: TokenWindow] = [:]
    /// Each window once: when to look whether it is empty.
    var visits = DueQueue<Key>()

    /// A few at a time: nobody waits for long.
    mutating func letIdleUsersGo(now: Int64) {
      for _ in 0..<16 {
        guard let key = visits.next(now: now) else { return }
        windows[key]?.forget(now: now)
        if let window = windows[key], !window.isEmpty {
          visit(key, window, now: now)
        } else {
          windows[key] = nil
        }
      }
    }

    /// Looks again when it may be empty; soon, where that depends on requests in flight.
    mutating func visit(_ key: Key, _ window: TokenWindow, now: Int64) {
      let soon = window.held > 0 ? now + visitInterval.wholeMilliseconds : .max
      visits.insert(key, due: min(window.occupiedUntil, soon))
    }
  }

  private let configuration: Configuration
  private let now: @Sendable () -> Duration
  private let state = Mutex(State())

  /// - Parameter now: a clock that only moves forward; its zero is arbitrary.
  package init(
    configuration: Configuration = Configuration(),
    now: @escaping @Sendable () -> Duration = MemoryTokenBudgetStore.uptime
  ) {
    self.configuration = configuration
    self.now = now
  }

  private static let origin = ContinuousClock.now

  /// The time since the first use in this process, also while the machine sleeps.
  package static let uptime: @Sendable () -> Duration = { ContinuousClock.now - origin }

  /// Users that it keeps track of.
  package var userCount: Int { state.withLock { $0.windows.count } }

  package func admit(
    _ user: String, limit: TokenLimit, estimate: Int?, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    let reservation = TokenReservation(user, limit: limit, estimate: estimate)
    return try change(reservation) { window, now in
      var reservation = reservation
      let verdict = window.admit(
        reservation, holdFor: holdFor.holding, maximumHolds: configuration.maximumHolds, now: now)
      let standing = window.standing(limit, now: now)
      switch verdict {
      case .admitted(let end):
        reservation.end = end
        return .admitted(reservation.held(for: holdFor), standing)
      case .refused(let reason):
        let wait = window.untilRoom(reservation.tokens, limit, now: now)
        return .refused(TokenRefusal(reason: reason, standing: standing, retryAfter: wait))
      }
    }
  }

  package func settle(
    _ reservation: TokenReservation, used: Int, keepFor: Duration?
  ) async throws(BudgetError) -> TokenSettlement {
    try change(reservation) { window, now in
      let next = window.settle(
        reservation, used: Tokens.ofRequest(used), keepFor: keepFor?.holding, now: now)
      return TokenSettlement(
        reservation: next.held(for: next.isHeld ? keepFor : nil),
        standing: window.standing(reservation.limit, now: now))
    }
  }

  private func change<Result: Sendable>(
    _ reservation: TokenReservation, _ body: (inout TokenWindow, Int64) -> Result
  ) throws(BudgetError) -> Result {
    let key = Key(reservation)
    return try state.withLock { state throws(BudgetError) in
      // Under the lock: the clock of a window never runs backwards.
      let now = now().passedMilliseconds
      state.letIdleUsersGo(now: now)
      if state.windows[key] != nil {
        return body(&state.windows[key, default: TokenWindow(reservation.limit)], now)
      }
      var window = TokenWindow(reservation.limit)
      let result = body(&window, now)
      if window.isEmpty { return result }
      guard state.windows.count < configuration.maximumUsers else {
        throw BudgetError(
          .tooManyUsers,
          "token budgets of \(configuration.maximumUsers) users are counted, as many as may be",
          reservation: reservation)
      }
      state.visit(key, window, now: now)
      state.windows[key] = window
      return result
    }
  }
}

extension Duration {
  /// For how many milliseconds to hold: at least 1, at most 366 days.
  var holding: Int64 { min(max(wholeMilliseconds, 1), 366 * 86_400_000) }
}
