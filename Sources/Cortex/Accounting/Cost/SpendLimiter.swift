import Core
import CoreMetrics
import LLMProtocols
import Logging
import Metrics
import ServiceKit
import Synchronization

/// Prices requests, records what each user spends, and enforces budgets in money.
///
/// A money budget is a token budget that counts billionths of the currency, so it has the same
/// holds, settlements and behaviour during an outage. Each calendar period has a key of its own,
/// with a sliding window that is at least as long: nothing leaves the window within the period.
final class SpendLimiter: Sendable {
  /// What one request has reserved, and the prices that apply to it.
  struct Hold: Sendable {
    fileprivate let caller: Caller
    fileprivate let model: String?
    fileprivate let quote: Quote
    fileprivate let estimate: Money
    fileprivate var reservation: TokenReservation
    /// The tokens that the rest of the budget buys at the highest price; `nil` without a limit.
    fileprivate(set) var availableTokens: Int?
  }

  /// A caller's budget in the current period.
  struct Budget: Sendable {
    /// `nil` if spend is only recorded.
    let limit: Money?
    let period: Period
    /// Unix seconds within the period.
    fileprivate let time: Int64
    fileprivate let key: String
    fileprivate let account: String

    /// Unix seconds.
    var resetsAt: Int64 { Period.end(of: period.length, containing: time) }

    /// Returns a new reservation for this many billionths, or the whole limit if that is less.
    fileprivate func reservation(_ amount: Int = 1) -> TokenReservation {
      let window = TokenLimit(
        tokens: (limit ?? .maximum).billionths, interval: period.length.maximum)
      return TokenReservation(
        key, account: account, limit: window, estimate: min(amount, window.tokens))
    }
  }

  /// Must run as a service. It retries for a day, so that charges outlast an outage of the store.
  let settlements: DeferredSettlements
  private let prices: @Sendable () -> PriceTable?
  private let upstreams: Upstreams
  private let store: any TokenBudgetStore
  private let limiter: TokenLimiter
  private let defaultLimit: Money?
  private let defaultPeriod: Period.Length
  private let time: any TimeSource
  private let logger: Logger
  /// When a missing price was last logged, in Unix seconds.
  private let lastWarning = Atomic<Int64>(0)

  /// Returns the upstreams that may serve a model, with their names for it.
  typealias Upstreams = @Sendable (String?) throws(APIError) -> [(name: String, model: String?)]

  /// - Parameters:
  ///   - prices: Returns the current table, or `nil` if none is configured.
  ///   - store: Not the store of the token budgets.
  ///   - time: Its time of day decides the budget period.
  init(
    _ options: UserOptions, holdFor: Duration, prices: @escaping @Sendable () -> PriceTable?,
    upstreams: @escaping Upstreams, store: any TokenBudgetStore,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    var logger = logger
    logger[metadataKey: "budget"] = "money"
    self.prices = prices
    self.upstreams = upstreams
    self.store = store
    self.time = time
    self.logger = logger
    defaultLimit = options.budget
    defaultPeriod = options.budgetPeriod
    settlements = DeferredSettlements(
      store: store, capacity: 100_000, retryTimeout: .seconds(86_400), logger: logger)
    limiter = TokenLimiter(
      store: store, settlements: settlements,
      limit: TokenLimit(tokens: Tokens.maximum, interval: .seconds(1)),
      holdFor: holdFor, logger: logger)
  }

  /// `nil` if no prices are configured.
  var currency: String? { prices()?.currency }

  func budget(of caller: Caller) -> Budget {
    let time = Int64(self.time.unixSeconds)
    let period = Period(caller.moneyBudget?.period ?? defaultPeriod, containing: time)
    return Budget(
      limit: caller.moneyBudget?.limit ?? defaultLimit, period: period, time: time,
      key: "\(period.name):\(caller.moneyBudget?.key ?? caller.account)", account: caller.account)
  }

  /// Reads what has been charged to a budget, by settling nothing.
  func spent(of budget: Budget) async throws(BudgetError) -> Money {
    Money(billionths: try await store.settle(budget.reservation(), used: 0).status.used)
  }

  /// Reserves the highest cost that a request is expected to have, or else the rest of the budget.
  ///
  /// - Returns: `nil` if no prices are configured.
  /// - Throws: For a caller with a budget, `APIError` with status 402 if it is spent, 403 if the
  ///   model has no price, or 429 if requests in flight have reserved the rest.
  func admit(_ caller: Caller, model: String?, expected: TokenUsage) async throws -> Hold? {
    guard let table = prices() else { return nil }
    let budget = budget(of: caller)
    let quote = Quote(table, model: model, upstreams: try upstreams(model))
    if let upstream = quote.unpriced.first {
      warnOfMissingPrice(model, at: upstream)
      if budget.limit != nil { throw refusal("unpriced", .unpriced(model, at: upstream)) }
    }
    let estimate = quote.highestCost(of: expected)
    var hold = Hold(
      caller: caller, model: model, quote: quote, estimate: estimate,
      reservation: budget.reservation(budget.limit == nil ? 1 : estimate.billionths))
    guard let status = try await reserve(&hold, in: budget), let limit = budget.limit else {
      return hold
    }
    guard status.used < limit.billionths else { throw exhausted(budget) }
    throw refusal("reserved", .budgetReserved)
  }

  /// Reserves again after `settle`, for the next response of a realtime session.
  ///
  /// - Returns: An error if the budget is spent. The hold must be settled in either case.
  func renew(_ hold: inout Hold) async -> APIError? {
    let budget = budget(of: hold.caller)
    hold.reservation = budget.reservation(budget.limit == nil ? 1 : hold.estimate.billionths)
    guard let status = try? await reserve(&hold, in: budget), let limit = budget.limit,
      status.used >= limit.billionths
    else { return nil }
    return exhausted(budget)
  }

  /// Releases the hold of a request that has used nothing.
  func release(_ hold: Hold) async { await limiter.settle(hold.reservation, used: 0) }

  /// Charges the cost of `usage` and releases the hold.
  ///
  /// - Returns: The cost, or `nil` if the model has no price.
  func settle(_ hold: Hold, usage: TokenUsage, record: UsageRecord) async -> Money? {
    let cost = hold.quote.cost(of: usage, record)
    var reservation = hold.reservation
    reservation.ledgerEntry?.inputTokens = usage.input
    reservation.ledgerEntry?.outputTokens = usage.output
    await limiter.settle(reservation, used: cost?.billionths ?? 0)
    return cost
  }

  /// Returns the budget's status if the store refused. The reservation then holds nothing, but can
  /// still be charged.
  private func reserve(
    _ hold: inout Hold, in budget: Budget
  ) async throws(CancellationError) -> BudgetStatus? {
    defer {
      hold.reservation.ledgerEntry = LedgerEntry(
        account: hold.caller.account, model: hold.model, time: budget.time)
    }
    var admission = try await limiter.reserve(hold.reservation, isStrict: budget.limit != nil)
    if admission.isRefused, case let rest = admission.decision.status.remaining, rest > 0 {
      admission = try await limiter.reserve(budget.reservation(rest), isStrict: true)
    }
    guard let reservation = admission.reservation else { return admission.decision.status }
    hold.reservation = reservation
    if budget.limit != nil {
      hold.availableTokens = hold.quote.tokens(for: Money(billionths: admission.availableTokens))
    }
    return nil
  }

  private func exhausted(_ budget: Budget) -> APIError {
    let message =
      "Your budget of \(budget.limit ?? .zero) \(currency ?? "") per \(budget.period.length) is "
      + "spent. It resets on \(HTTPDate.text(budget.resetsAt))."
    var error = APIError(
      status: 402, ErrorObject(message, type: "insufficient_quota", code: "insufficient_quota"))
    error.allowsClientRetry = false
    return refusal("spent", error)
  }

  private func refusal(_ reason: String, _ error: APIError) -> APIError {
    Counter(label: "cortex_budget_refusals_total", dimensions: [("reason", reason)]).increment()
    return error
  }

  /// Logs at most one line per minute, because clients choose model names.
  private func warnOfMissingPrice(_ model: String?, at upstream: String) {
    let time = Int64(self.time.unixSeconds)
    guard abs(time - lastWarning.load(ordering: .relaxed)) >= 60 else { return }
    lastWarning.store(time, ordering: .relaxed)
    logger.warning(
      "A model has no price",
      metadata: ["model": "\(model?.prefix(128) ?? "")", "provider": "\(upstream)"])
  }
}

extension APIError {
  fileprivate static func unpriced(_ model: String?, at upstream: String) -> APIError {
    let subject = model.map { "The model \"\($0.prefix(128))\"" } ?? "A request without a model"
    let message =
      "\(subject) has no price at the upstream \"\(upstream)\", so it cannot be charged to your "
      + "budget. Use another model, or ask the operator to add a price."
    return APIError(
      status: 403,
      ErrorObject(message, type: "invalid_request_error", param: "model", code: "model_not_priced"))
  }

  fileprivate static var budgetReserved: APIError {
    var error = rateLimited(
      "Your requests in flight have reserved the rest of your budget. Retry when they have ended.")
    error.retryAfter = .seconds(1)
    return error
  }
}
