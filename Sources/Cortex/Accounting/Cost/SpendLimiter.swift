import Core
import CoreMetrics
package import LLMProtocols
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
    fileprivate let quote: Quote
    /// One for the caller's budget, and one for that of the caller's team.
    fileprivate var reservations: [TokenReservation]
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

  /// Returns the default budget of a user.
  func budget(ofAccount account: String) -> MoneyBudget {
    MoneyBudget(limit: defaultLimit, id: account, account: account)
  }

  /// Returns the caller's own budget, followed by that of the caller's team.
  func budgets(of caller: Caller) -> [MoneyBudget] {
    let own = caller.key?.budget ?? budget(ofAccount: caller.account)
    return caller.key?.teamBudget.map { [own, $0] } ?? [own]
  }

  /// Reads what has been charged to a budget in this period. Returns `nil` if it has no limit.
  func balance(of budget: MoneyBudget) async throws(BudgetError) -> Balance? {
    guard let limit = budget.limit else { return nil }
    let length = budget.period ?? defaultPeriod
    let used = try await store.settle(reservation(in: budget, of: .zero), used: 0).status.used
    return Balance(
      limit: limit, spent: Money(billionths: used), period: length.rawValue,
      resetsAt: Period.end(of: length, containing: now))
  }

  /// Prices a request, without reserving anything yet.
  ///
  /// - Returns: `nil` if no prices are configured.
  /// - Throws: Status 403 if the caller has a budget and the model has no price, or if several choices
  ///   could cost more than a whole budget.
  func hold(for caller: Caller, model: String?, expected: TokenUsage, choices: Int = 1)
    throws(APIError) -> Hold?
  {
    guard let table = prices() else { return nil }
    let budgets = budgets(of: caller)
    let quote = Quote(table, model: model, upstreams: try upstreams(model))
    if let upstream = quote.unpriced.first {
      warnOfMissingPrice(model, at: upstream)
      if budgets.contains(where: { $0.limit != nil }) {
        throw refusal("unpriced", .unpriced(model, at: upstream))
      }
    }
    let estimate = quote.highestCost(of: expected)
    if choices > 1, budgets.contains(where: { $0.limit ?? .maximum < estimate }) {
      throw .forbidden(
        "These \(choices) choices could cost more than your whole budget. Lower n or max_tokens.")
    }
    let row = LedgerRow(model: model, key: caller.key?.label, endUser: caller.endUser)
    let reservations = budgets.map { budget in
      var reservation = reservation(in: budget, of: estimate)
      reservation.ledgerEntry = LedgerEntry(
        account: budget.account, row: budget.isOfTeam ? LedgerRow(model: model) : row, time: now)
      return reservation
    }
    return Hold(quote: quote, reservations: reservations)
  }

  /// Reserves the highest cost of a request in all of the caller's budgets, or in none.
  ///
  /// - Throws: `APIError` with status 402 if one is spent, or 429 if requests in flight have reserved
  ///   its rest.
  func admit(_ request: Hold, of caller: Caller) async throws -> Hold {
    var hold = Hold(quote: request.quote, reservations: [])
    do {
      for (budget, wanted) in zip(budgets(of: caller), request.reservations) {
        let admission = try await limiter.reserve(wanted, isStrict: budget.limit != nil)
        if admission.isRefused, let limit = budget.limit {
          guard admission.decision.status.used < limit.billionths else { throw exhausted(budget) }
          throw refusal("reserved", .budgetReserved)
        }
        hold.reservations.append(admission.reservation ?? wanted)
      }
    } catch {
      await release(hold)
      throw error
    }
    return hold
  }

  /// Releases the hold of a request that has used nothing.
  func release(_ hold: Hold) async {
    for reservation in hold.reservations { await limiter.settle(reservation, used: 0) }
  }

  /// Charges the cost of `usage` and releases the hold.
  ///
  /// - Returns: The cost, or `nil` if the model has no price.
  func settle(_ hold: Hold, usage: TokenUsage, record: UsageRecord) async -> Money? {
    let cost = hold.quote.cost(of: usage, record)
    for var reservation in hold.reservations {
      reservation.ledgerEntry?.inputTokens = usage.input
      reservation.ledgerEntry?.outputTokens = usage.output
      await limiter.settle(reservation, used: cost?.billionths ?? 0)
    }
    return cost
  }

  private var now: Int64 { Int64(time.unixSeconds) }

  /// Any rest of the budget admits it.
  private func reservation(in budget: MoneyBudget, of amount: Money) -> TokenReservation {
    let period = Period(budget.period ?? defaultPeriod, containing: now)
    return TokenReservation(
      "\(period.name):\(budget.id)", account: budget.account,
      limit: TokenLimit(
        tokens: (budget.limit ?? .maximum).billionths, interval: period.length.maximum),
      estimate: min(amount, budget.limit ?? .zero).billionths, required: 1)
  }

  private func exhausted(_ budget: MoneyBudget) -> APIError {
    let length = budget.period ?? defaultPeriod
    let end = HTTPDate.text(Period.end(of: length, containing: now))
    let message =
      "Your \(budget.isOfTeam ? "team's " : "")budget of \(budget.limit ?? .zero) \(currency ?? "") "
      + "per \(length) is spent. It resets on \(end)."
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
    let time = now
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

  /// A budget is not spent, but has no room until another request has ended.
  package static var budgetReserved: APIError {
    var error = rateLimited(
      "Requests in flight have reserved the rest of your budget. Retry when they have ended.")
    error.retryAfter = .seconds(1)
    return error
  }
}
