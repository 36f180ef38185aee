import Core
import CoreMetrics
import LLMProtocols
import Logging
import Metrics
import Redis
import ServiceLifecycle
import Synchronization

/// Keeps the budgets in money spent when Redis comes back empty or behind.
///
/// Spend never falls within a period. So this store notes the highest total that Redis has reported for each budget,
/// and sends it with every command, whose script raises a lower total to it.
///
/// Other replicas may not know a total. So as a service, it also counts up a key of its own each second, and sends
/// all totals when that count has fallen, when any total had to be raised, and once a minute. The count does not show
/// the loss of what came after it, so each second also sends the totals that have grown since.
final class HighestTotals: TokenBudgetStore, Service {
  private struct State {
    /// For each budget, a reservation whose `knownTotal` is the highest.
    var budgets: [SHA256Hash: TokenReservation] = [:]
    /// The budgets whose totals have grown since the last count.
    var grown: Set<SHA256Hash> = []
    /// The last value of this replica's key.
    var count: Int64 = 0
    var hasLoss = false
    var nextSweep = Duration.zero
  }

  private static let maximumBudgets = 200_000
  private static let parallelCommands = 64
  /// It bounds how long a loss stays in another shard than that of the count.
  private static let sweepInterval = Duration.seconds(60)
  private static let counting = RedisScript(
    name: "count",
    source: """
      local count = redis.call('INCR', KEYS[1])
      redis.call('PEXPIRE', KEYS[1], 86400000)
      return count
      """)

  private let store: any TokenBudgetStore
  private let client: RedisClient
  private let key = "\(RedisSpendLedger.keyPrefix)replica:\(RandomID().text)"
  private let time: any TimeSource
  private let logger: Logger
  private let state = Mutex(State())
  private let losses = Counter(label: "cortex_redis_losses_total")

  /// - Parameters:
  ///   - store: The budgets in money, in Redis.
  ///   - client: A client of the same Redis.
  init(
    _ store: any TokenBudgetStore, client: RedisClient, time: any TimeSource = SystemTime(),
    logger: Logger
  ) {
    self.store = store
    self.client = client
    self.time = time
    self.logger = logger
  }

  func admit(
    _ reservation: TokenReservation, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    let admission = try await store.admit(withKnownTotal(reservation), holdFor: holdFor)
    note(admission.status, of: reservation)
    return admission
  }

  func renew(_ reservation: TokenReservation, holdFor: Duration) async throws(BudgetError) {
    // A renewal does not report that it has raised a total.
    var reservation = reservation
    reservation.knownTotal = 0
    try await store.renew(reservation, holdFor: holdFor)
  }

  @discardableResult
  func settle(_ reservation: TokenReservation, used: Int) async throws(BudgetError) -> BudgetStatus
  {
    let status = try await store.settle(withKnownTotal(reservation), used: used)
    note(status, of: reservation)
    return status
  }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      repeat { await check() } while (try? await time.sleep(for: .seconds(1))) != nil
    }
    // The totals end with this replica.
    if state.withLock({ !$0.grown.isEmpty }) { await check() }
  }

  /// Looks for a loss, and sends all totals if that is due.
  func check() async {
    let grown = state.withLock { exchange(&$0.grown, with: []) }
    let reply = try? await client.evaluate(Self.counting, keys: [key], timeout: .seconds(2))
    guard let count = reply?.integer else {
      // Redis may be restarting.
      return state.withLock { state in
        state.nextSweep = .zero
        state.grown.formUnion(grown)
      }
    }
    let isConfirmed = await send(state.withLock { state in grown.compactMap { state.budgets[$0] } })
    let now = time.now
    let isDue = state.withLock { state in
      if count <= state.count { state.hasLoss = true }
      state.count = count
      return state.hasLoss || !isConfirmed || now >= state.nextSweep
    }
    guard isDue else { return }
    let isComplete = await sendAllTotals()
    let hadLoss = state.withLock { state in
      state.nextSweep = isComplete ? now + Self.sweepInterval : .zero
      return exchange(&state.hasLoss, with: false)
    }
    guard hadLoss else { return }
    losses.increment()
    logger.error(
      "Redis has lost data; budgets are raised to the highest totals that this replica knows")
  }

  /// Returns whether Redis has confirmed all of them.
  private func sendAllTotals() async -> Bool {
    let budgets = state.withLock { state in
      state.budgets = state.budgets.filter { isCurrent($0.value) }
      return Array(state.budgets.values)
    }
    return await send(budgets)
  }

  /// Returns whether Redis has confirmed all of these totals.
  private func send(_ budgets: [TokenReservation]) async -> Bool {
    await withTaskGroup(of: Bool.self) { group in
      for (index, budget) in budgets.enumerated() {
        if index >= Self.parallelCommands, await group.next() == false { return false }
        group.addTask { (try? await self.settle(budget, used: 0)) != nil }
      }
      while let isConfirmed = await group.next() {
        if !isConfirmed { return false }
      }
      return true
    }
  }

  /// After its period, a total does fall, and a late charge must not raise it again.
  private func isCurrent(_ reservation: TokenReservation) -> Bool {
    guard let period = reservation.period else { return false }
    return period == Period(period.length, containing: Int64(time.unixSeconds))
  }

  private func withKnownTotal(_ reservation: TokenReservation) -> TokenReservation {
    let known = state.withLock { $0.budgets[reservation.user]?.knownTotal } ?? 0
    var reservation = reservation
    reservation.knownTotal = known > 0 && isCurrent(reservation) ? known : 0
    return reservation
  }

  private func note(_ status: BudgetStatus, of reservation: TokenReservation) {
    guard status.used > 0 else { return }
    state.withLock { state in
      if status.wasRaised { state.hasLoss = true }
      if let index = state.budgets.index(forKey: reservation.user) {
        let known = state.budgets.values[index].knownTotal
        guard status.used > known else { return }
        state.budgets.values[index].knownTotal = status.used
        state.grown.insert(reservation.user)
      } else if state.budgets.count < Self.maximumBudgets {
        // Settling it must neither release a hold nor record a request.
        var budget = reservation.withNewID()
        budget.ledgerEntry = nil
        budget.isUnanswered = false
        budget.knownTotal = status.used
        state.budgets[reservation.user] = budget
        state.grown.insert(reservation.user)
      }
    }
  }
}
