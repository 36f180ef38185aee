import CoreMetrics
import LLMProtocols
import Logging
import Metrics
import Synchronization

/// What each user may spend.
///
/// While the store is away, requests are served without a limit, and the log says so once: a gateway
/// that refuses everybody because it cannot count is worse than one that counts later. What was
/// spent meanwhile is counted when the store is back, as far as that is soon.
final class Budgets: Sendable {
  private let store: any TokenBudgetStore
  private let settlements: DeferredSettlements
  private let limit: TokenLimit
  /// The longest that a request may take.
  private let holdFor: Duration
  private let isAway = Atomic(false)
  private let unlimited = Counter(label: "cortex_unlimited_requests_total")
  private let refused = Counter(label: "cortex_limited_requests_total")
  private let logger: Logger

  init(
    store: any TokenBudgetStore, settlements: DeferredSettlements, limit: TokenLimit,
    holdFor: Duration, logger: Logger
  ) {
    self.store = store
    self.settlements = settlements
    self.limit = limit
    self.holdFor = holdFor
    self.logger = logger
  }

  /// What a request got.
  struct Admission {
    /// To be settled once the cost is known; nil: it was refused.
    let reservation: TokenReservation?
    /// For the answer.
    let fields: [(name: String, value: String)]
    let refusal: TokenRefusal?
    /// What the request may use in all; nil: nobody counts at the moment.
    let tokens: Int?
  }

  /// - Parameter estimate: of the prompt, in tokens.
  func admit(_ caller: Caller, estimate: Int) async throws -> Admission {
    let limit = limit(of: caller)
    let estimate = min(estimate, limit.tokens)
    do throws(BudgetError) {
      let admission = try await store.admit(
        caller.budget, limit: limit, estimate: estimate, holdFor: holdFor)
      note(isAway: false)
      var refusal: TokenRefusal?
      if case .refused(let reason) = admission {
        refusal = reason
        refused.increment()
      }
      return Admission(
        reservation: admission.reservation, fields: RateLimitHeaders(admission).fields,
        refusal: refusal, tokens: admission.standing.remaining + estimate)
    } catch {
      if case .cancelled = error.kind {
        settlements.settle(error.reservation, used: 0)
        throw CancellationError()
      }
      note(isAway: true, error)
      unlimited.increment()
      return Admission(reservation: error.reservation, fields: [], refusal: nil, tokens: nil)
    }
  }

  private func limit(of caller: Caller) -> TokenLimit {
    guard let tokens = caller.tokenLimit else { return limit }
    return TokenLimit(tokens: tokens, interval: limit.interval)
  }

  /// Counts what was spent.
  func settle(_ reservation: TokenReservation, used: Int) async {
    do throws(BudgetError) {
      // Who has left is settled for elsewhere: a task that is cancelled waits for nobody.
      if Task.isCancelled { return settlements.settle(reservation, used: used) }
      try await store.settle(reservation, used: used)
    } catch {
      if error.isRepeatable { settlements.settle(error.reservation, used: used) }
    }
  }

  private func note(isAway away: Bool, _ error: BudgetError? = nil) {
    guard isAway.exchange(away, ordering: .relaxed) != away else { return }
    if let error {
      logger.error("tokens are not limited: their store fails", error: error)
    } else {
      logger.notice("tokens are limited again")
    }
  }
}
