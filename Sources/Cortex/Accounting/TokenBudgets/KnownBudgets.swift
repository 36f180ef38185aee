/// What one replica knows about the budgets that are kept in Redis, so that it can go on enforcing
/// them during an outage. Times are milliseconds on one clock.
///
/// Normally it has only the last total that Redis reported. From the first request that Redis
/// misses, it counts on from that total in a `TokenWindow`, until Redis has all charges again.
struct KnownBudgets {
  private struct Total {
    let used: Int
    let reportedAt: Int64
  }

  private static let maximumUsers = 100_000
  private static let maximumHolds = 10_000

  private var totals: [SHA256Hash: Total] = [:]
  /// The generation before `totals`, which bounds the memory and keeps the recent users.
  private var earlierTotals: [SHA256Hash: Total] = [:]
  private var windows: [SHA256Hash: TokenWindow] = [:]

  /// Records a total from Redis.
  ///
  /// - Parameter isComplete: Whether no charge of this replica waits to be sent.
  mutating func record(_ status: BudgetStatus, of user: SHA256Hash, isComplete: Bool, now: Int64) {
    if isComplete { windows[user] = nil }
    if let used = windows[user]?.used { windows[user]?.charge(status.used - used, now: now) }
    if totals.count >= Self.maximumUsers { earlierTotals = exchange(&totals, with: [:]) }
    totals[user] = Total(used: status.used, reportedAt: now)
  }

  /// Whether the charges that Redis lacks have used up a budget.
  mutating func isSpent(_ reservation: TokenReservation, now: Int64) -> Bool {
    windows[reservation.user]?.removeExpired(now: now)
    return windows[reservation.user].map { $0.used >= reservation.limit.tokens } ?? false
  }

  /// The tokens that a budget is known to have used or held.
  mutating func status(of reservation: TokenReservation, now: Int64) -> BudgetStatus {
    withWindow(for: reservation) { window in
      window.removeExpired(now: now)
      return window.status(reservation.limit, now: now)
    }
  }

  /// Decides about a request in place of Redis.
  mutating func admit(_ reservation: TokenReservation, now: Int64) -> TokenAdmission {
    // These holds end with the process, so they need no renewal.
    withWindow(for: reservation) {
      $0.admit(reservation, holdFor: .seconds(3600), maximumHolds: Self.maximumHolds, now: now)
    }
  }

  /// Counts a request's usage. Call it once, before recording the total that includes it.
  ///
  /// - Parameter isShared: Whether Redis has confirmed the charge.
  mutating func settle(_ reservation: TokenReservation, used: Int, isShared: Bool, now: Int64) {
    if isShared, windows[reservation.user] == nil { return }
    withWindow(for: reservation) { $0.settle(reservation, used: used, now: now) }
  }

  private mutating func withWindow<Result>(
    for reservation: TokenReservation, _ body: (inout TokenWindow) -> Result
  ) -> Result {
    let user = reservation.user
    if let index = windows.index(forKey: user) { return body(&windows.values[index]) }
    if windows.count >= Self.maximumUsers { windows.remove(at: windows.startIndex) }
    var window = TokenWindow(reservation.limit)
    if let total = totals[user] ?? earlierTotals[user] {
      window.charge(total.used, now: total.reportedAt)
    }
    defer { windows[user] = window }
    return body(&window)
  }
}
