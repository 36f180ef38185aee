import Core
import CoreMetrics
import LLMProtocols
import Logging
import Metrics
import ServiceLifecycle
import Synchronization

/// Enforces each user's token budget, a rate limit on LLM tokens. `admit` reserves an estimate
/// before a request, and `settle` charges the real usage afterwards.
///
/// Replicas that count alone can each spend the rest of a budget. So when the budget store (Redis)
/// fails, requests first wait for as long as a failover takes. After that, the limiter goes on from
/// the totals that it knows, and charges the store later.
///
/// As a service, it renews the holds of requests in flight.
final class TokenLimiter: Service {
  /// It is a class, because an async function reserves space for every copy that it might make.
  final class Admission: Sendable {
    /// Whether the store has decided, and not this replica alone.
    let isShared: Bool
    let decision: TokenAdmission

    init(_ decision: TokenAdmission, isShared: Bool) {
      self.decision = decision
      self.isShared = isShared
    }

    /// To be settled once the usage is known; `nil` if the request was refused.
    var reservation: TokenReservation? { decision.reservation }
    var isRefused: Bool { reservation == nil }

    /// Explains a refusal.
    var error: APIError {
      if decision.refusal?.retryAfter == .zero { return .budgetReserved }
      return .rateLimited("Your token budget is exhausted: see X-RateLimit-Reset and Retry-After.")
    }

    /// The rate limit headers for the response. One replica's view is given only with a refusal.
    var headers: [(name: String, value: String)] {
      isShared || isRefused ? RateLimitHeaders.describing(decision) : []
    }
  }

  /// How long the holds of a replica outlive it. A hold outlasts one failed renewal.
  static let holdTime = Duration.seconds(45)
  private static let renewalInterval = Duration.seconds(15)
  private static let parallelRenewals = 64
  /// For how long after the start of an outage requests wait for the store.
  private static let failoverTime = Duration.seconds(5)
  private static let retryDelay = Duration.milliseconds(100)

  private let store: any TokenBudgetStore
  private let settlements: DeferredSettlements
  private let defaultLimit: TokenLimit
  private let holds = Mutex<[RandomID: TokenReservation]>([:])
  private let outageStart = Mutex<Duration?>(nil)
  private let known = Mutex(KnownBudgets())
  /// Whether the store is in memory, and so needs neither a round trip nor a second copy.
  let isLocal: Bool
  private let unshared = Counter(label: "cortex_unshared_requests_total")
  private let refused = Counter(label: "cortex_limited_requests_total")
  private let logger: Logger

  init(
    store: any TokenBudgetStore, settlements: DeferredSettlements, limit: TokenLimit, logger: Logger
  ) {
    self.store = store
    self.settlements = settlements
    isLocal = store is MemoryTokenBudgetStore
    defaultLimit = limit
    self.logger = logger
  }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      while (try? await Task.sleep(for: Self.renewalInterval)) != nil { await renewHolds() }
    }
  }

  /// Makes the holds of all requests in flight last for ``holdTime`` from now.
  func renewHolds() async {
    await withTaskGroup(of: Void.self) { [store] group in
      for (index, hold) in holds.withLock({ Array($0.values) }).enumerated() {
        if index >= Self.parallelRenewals { await group.next() }
        group.addTask { try? await store.renew(hold, holdFor: Self.holdTime) }
      }
    }
  }

  /// Returns a new reservation, which holds nothing yet. Only the prompt has to fit in the budget.
  func reservation(for caller: Caller, _ cost: RequestCost) -> TokenReservation {
    let limit =
      caller.key?.tokenLimit.map { TokenLimit(tokens: $0, interval: defaultLimit.interval) }
      ?? defaultLimit
    return TokenReservation(
      caller.budgetKey, limit: limit, estimate: min(cost.tokens, limit.tokens),
      required: min(cost.promptTokens, limit.tokens))
  }

  /// Like `reserve`, and counts a refusal.
  func admit(_ request: TokenReservation) async throws(CancellationError) -> Admission {
    let admission = try await reserve(request)
    if admission.isRefused { refused.increment() }
    return admission
  }

  /// Places the hold that a new reservation describes, if the budget allows it.
  ///
  /// - Parameter isStrict: Whether to wait for a failover even if the budget seems nearly unused.
  func reserve(
    _ request: TokenReservation, isStrict: Bool = false
  ) async throws(CancellationError) -> Admission {
    if !settlements.isIdle, known.withLock({ $0.isSpent(request, now: now) }) {
      return admitAlone(request)
    }
    var request = request
    var deadline: Duration?
    while true {
      do throws(BudgetError) {
        return try await admitInStore(request)
      } catch {
        if !Task.isCancelled {
          let end = deadline ?? recordOutage(error) + Self.failoverTime
          deadline = end
          guard SystemTime().now < end, needsStore(request, isStrict: isStrict) else {
            return admitAlone(error.reservation)
          }
        }
        if error.mayHaveRun { settlements.settle(error.reservation, used: 0) }
      }
      guard (try? await Task.sleep(for: Self.retryDelay)) != nil else { throw CancellationError() }
      request = request.withNewID()
    }
  }

  /// Charges `used` tokens and releases the reservation. This continues in the background if the
  /// task is cancelled or the store fails.
  func settle(_ reservation: TokenReservation, used: Int) async {
    _ = holds.withLock { $0.removeValue(forKey: reservation.id) }
    var status: BudgetStatus?
    if Task.isCancelled {
      settlements.settle(reservation, used: used)
    } else {
      do throws(BudgetError) {
        status = try await store.settle(reservation, used: used)
      } catch {
        let isNeeded =
          used > 0 || reservation.ledgerEntry != nil || reservation.isHeld
          || reservation.isUnanswered
        if isNeeded { settlements.settle(error.reservation, used: used) }
      }
    }
    guard !isLocal || !reservation.isHeld else { return }
    known.withLock { [status] known in
      known.settle(reservation, used: used, isShared: status != nil, now: now)
      if let status { known.record(status, of: reservation.user, isComplete: false, now: now) }
    }
  }

  private var now: Int64 { SystemTime().now.inMilliseconds }

  private func admitInStore(_ request: TokenReservation) async throws(BudgetError) -> Admission {
    let isComplete = settlements.isIdle
    let decision = try await store.admit(request, holdFor: Self.holdTime)
    if let hold = decision.reservation { holds.withLock { $0[hold.id] = hold } }
    if outageStart.withLock({ $0.take() }) != nil {
      logger.notice("The budget store has recovered; budgets are shared again")
    }
    if !isLocal {
      known.withLock {
        $0.record(decision.status, of: request.user, isComplete: isComplete, now: now)
      }
    }
    return Admission(decision, isShared: true)
  }

  /// Logs the first failure of an outage, and returns when the outage began.
  private func recordOutage(_ error: BudgetError) -> Duration {
    outageStart.withLock { start in
      if let start { return start }
      logger.error("The budget store is unavailable; each replica counts alone", error: error)
      let now = SystemTime().now
      start = now
      return now
    }
  }

  /// Whether the decision could depend on what other replicas spend within seconds.
  private func needsStore(_ request: TokenReservation, isStrict: Bool) -> Bool {
    let status = known.withLock { $0.status(of: request, now: now) }
    let isNearlyUnused = status.used + status.held + request.tokens < request.limit.tokens / 100
    return !isLocal && status.used < request.limit.tokens && (isStrict || !isNearlyUnused)
  }

  /// - Parameter request: The store may have placed its hold, so it is settled there in any case.
  private func admitAlone(_ request: TokenReservation) -> Admission {
    let decision = known.withLock { $0.admit(request, now: now) }
    unshared.increment()
    if decision.reservation != nil {
      return Admission(.admitted(request, decision.status), isShared: false)
    }
    if request.isUnanswered { settlements.settle(request, used: 0) }
    return Admission(decision, isShared: false)
  }
}
