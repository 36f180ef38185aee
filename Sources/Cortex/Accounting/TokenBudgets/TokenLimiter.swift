import CoreMetrics
import Logging
import Metrics
import Synchronization

/// Enforces each user's token budget, a rate limit on LLM tokens. `admit` reserves an estimate
/// before a request, and `settle` charges the real usage afterwards.
///
/// It fails open: while the budget store (Redis) is unavailable, requests are served without a
/// limit, and the outage is logged once. Their usage is charged if the store recovers soon enough.
final class TokenLimiter: Sendable {
  struct Admission {
    var isRefused = false
    /// To be settled once the usage is known; `nil` if the request was refused.
    let reservation: TokenReservation?
    /// The rate limit headers for the response.
    var headers: [(name: String, value: String)] = []
    /// The tokens that the request may use in total; `nil` while the store is unavailable.
    var availableTokens: Int?
    /// `nil` while the store is unavailable.
    var status: BudgetStatus?
  }

  private let store: any TokenBudgetStore
  private let settlements: DeferredSettlements
  private let defaultLimit: TokenLimit
  private let holdFor: Duration
  private let isStoreUnavailable = Atomic(false)
  private let unlimited = Counter(label: "cortex_unlimited_requests_total")
  private let refused = Counter(label: "cortex_limited_requests_total")
  private let logger: Logger

  /// - Parameter holdFor: The longest that a request may take.
  init(
    store: any TokenBudgetStore, settlements: DeferredSettlements, limit: TokenLimit,
    holdFor: Duration, logger: Logger
  ) {
    self.store = store
    self.settlements = settlements
    defaultLimit = limit
    self.holdFor = holdFor
    self.logger = logger
  }

  /// Reserves the estimated prompt size, in tokens.
  func admit(_ caller: Caller, estimate: Int) async throws(CancellationError) -> Admission {
    let limit =
      caller.tokenLimit.map { TokenLimit(tokens: $0, interval: defaultLimit.interval) }
      ?? defaultLimit
    let admission = try await reserve(estimate, for: caller.budgetKey, limit: limit)
    if admission.isRefused { refused.increment() }
    if admission.status == nil { unlimited.increment() }
    return admission
  }

  /// Reserves `estimate`, or the whole limit if that is less, in the budget with the given ID.
  func reserve(
    _ estimate: Int, for key: String, limit: TokenLimit
  ) async throws(CancellationError) -> Admission {
    let estimate = min(estimate, limit.tokens)
    do throws(BudgetError) {
      let admission = try await store.admit(
        key, limit: limit, estimate: estimate, holdFor: holdFor)
      if isStoreUnavailable.exchange(false, ordering: .relaxed) {
        logger.notice("The token budget store has recovered; limits are enforced again")
      }
      return Admission(
        isRefused: admission.reservation == nil, reservation: admission.reservation,
        headers: RateLimitHeaders(admission).headers,
        availableTokens: admission.status.remaining + estimate, status: admission.status)
    } catch {
      if case .cancelled = error.kind {
        settlements.settle(error.reservation, used: 0)
        throw CancellationError()
      }
      if !isStoreUnavailable.exchange(true, ordering: .relaxed) {
        logger.error("The token budget store is unavailable; limits are not enforced", error: error)
      }
      return Admission(reservation: error.reservation)
    }
  }

  /// Charges `used` tokens and releases the reservation. This continues in the background if the
  /// task is cancelled or the store fails.
  func settle(_ reservation: TokenReservation, used: Int) async {
    if Task.isCancelled { return settlements.settle(reservation, used: used) }
    do throws(BudgetError) {
      try await store.settle(reservation, used: used)
    } catch {
      if error.isRepeatable { settlements.settle(error.reservation, used: used) }
    }
  }
}
