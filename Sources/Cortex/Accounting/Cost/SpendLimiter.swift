import Core
import CoreMetrics
package import LLMProtocols
import Logging
import Metrics
import Providers
import ServiceKit
import Synchronization

/// Prices requests, records what each user spends, and enforces budgets in money.
///
/// A money budget is a token budget that counts billionths of the currency, so it has the same
/// holds, settlements and behaviour during an outage. Each calendar period has a key of its own,
/// with a sliding window that is at least as long: nothing leaves the window within the period.
///
/// A request holds its likely cost in every budget. In the caller's own, it holds up to its worst
/// case, so that nobody overspends by more than eight requests, and nobody's output limits keep the
/// rest of a team waiting.
final class SpendLimiter: Sendable {
  /// What one request has reserved, and the prices that apply to it.
  struct Hold: Sendable {
    /// Nil if the gateway has no prices.
    let quote: Quote?
    let endUser: String?
    /// When the request was admitted, in Unix seconds.
    fileprivate let time: Int64
    /// One for each of the caller's budgets, beginning with its own.
    fileprivate var shares: [Share]

    /// Whether a budget can refuse the request. Otherwise it is only recorded when it has ended.
    var needsAdmission: Bool { shares.contains(where: \.needsAdmission) }
  }

  /// What a request that has ended must still write to its budgets.
  struct Bill: Sendable {
    /// Nil if the request has used nothing, or its model has no price.
    let charge: Quote.Charge?
    fileprivate let reservations: [TokenReservation]

    /// The bill of a request that has used nothing, which only releases its hold.
    init(releasing hold: Hold) {
      self.init(nil, hold.shares.filter(\.needsAdmission).map(\.reservation))
    }

    fileprivate init(_ charge: Quote.Charge?, _ reservations: [TokenReservation]) {
      self.charge = charge
      self.reservations = reservations
    }
  }

  fileprivate struct Share: Sendable {
    let budget: MoneyBudget
    let needsAdmission: Bool
    var reservation: TokenReservation
    /// Nil for a key, whose user's account already has the charge.
    let row: LedgerRow?
  }

  /// A front end can invent users, so their requests have a common limit too.
  private static let parallelPeople = 64

  /// Must run as a service. It retries for a day, so that charges outlast an outage of the store.
  let settlements: DeferredSettlements
  /// Must run as a service too, to renew the holds.
  let limiter: TokenLimiter
  private let prices: @Sendable () -> PriceList?
  private let providers: ProviderSet
  private let store: any TokenBudgetStore
  private let defaultLimit: Money?
  private let defaultPeriod: Period.Length
  private let time: any TimeSource
  private let logger: Logger
  /// When a missing price was last logged, in Unix seconds.
  private let lastWarning = Atomic<Int64>(0)

  /// - Parameters:
  ///   - prices: Returns the current prices, or `nil` if none are configured.
  ///   - store: Not the store of the token budgets.
  ///   - time: Its time of day decides the budget period.
  init(
    _ options: UserOptions, prices: @escaping @Sendable () -> PriceList?,
    providers: ProviderSet, store: any TokenBudgetStore,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    var logger = logger
    logger[metadataKey: "budget"] = "money"
    self.prices = prices
    self.providers = providers
    self.store = store
    self.time = time
    self.logger = logger
    defaultLimit = options.budget
    defaultPeriod = options.budgetPeriod
    settlements = DeferredSettlements(
      store: store, capacity: 100_000, retryTimeout: .seconds(86_400), logger: logger)
    limiter = TokenLimiter(
      store: store, settlements: settlements,
      limit: TokenLimit(tokens: Tokens.maximum, interval: .seconds(1)), logger: logger)
  }

  /// `nil` if no prices are configured.
  var currency: String? { prices()?.currency }

  /// Returns the budget of a user.
  func budget(ofAccount account: String, _ limits: Limits = Limits()) -> MoneyBudget {
    MoneyBudget(
      limit: limits.budget ?? defaultLimit, period: limits.period, id: account, account: account)
  }

  /// Returns a key's own budget, if it has one. That of a front end is the default budget otherwise,
  /// because it can invent users. It is counted without a limit too, for one that it gets later.
  func budget(of key: APIKey, isFrontEnd: Bool) -> MoneyBudget? {
    guard isFrontEnd || key.limits.budget != nil else { return nil }
    return MoneyBudget(
      limit: key.limits.budget ?? defaultLimit, period: key.limits.period,
      id: key.budgetID, account: Caller.account(of: key.owner), scope: .key)
  }

  /// Returns the user's budget, followed by those of the key and the team.
  func budgets(of caller: Caller) -> [MoneyBudget] {
    let key = caller.key.flatMap { budget(of: $0, isFrontEnd: caller.frontEnd != nil) }
    return [budget(ofAccount: caller.account, caller.limits), key, caller.teamBudget].compactMap {
      $0
    }
  }

  /// Reads what has been charged to a budget in this period. Returns `nil` if it has no limit.
  func balance(of budget: MoneyBudget) async throws(BudgetError) -> Balance? {
    guard let limit = budget.limit else { return nil }
    let length = budget.period ?? defaultPeriod
    let used = try await store.settle(reservation(in: budget, of: .zero), used: 0).used
    return Balance(
      limit: limit, spent: Money(billionths: used), period: length.rawValue,
      resetsAt: Period.end(of: length, containing: now))
  }

  /// Prices a request, without reserving anything yet.
  ///
  /// - Parameter cachedTokens: The part of the prompt that the provider has probably cached.
  /// - Throws: Status 403 if the caller has a budget and every upstream lacks a price that the
  ///   request needs, or if several choices could cost more than a whole budget.
  func hold(for caller: Caller, _ call: ProviderCall, _ cost: RequestCost, cachedTokens: Int = 0)
    throws(APIError) -> Hold
  {
    var budgets = budgets(of: caller)
    let isLimited = budgets.contains { $0.limit != nil }
    let quote = try quote(for: call, cost, needsPrice: isLimited)
    var highest = Money.zero
    var expected = Money.zero
    if isLimited, let quote, !quote.isFree {
      highest = quote.highestCost(
        of: cost.maximum, unlimitedChoices: cost.isUnlimited ? cost.choices : nil)
      var usage = cost.expected
      usage.cachedInput = cachedTokens
      expected = quote.highestCost(of: usage)
    } else {
      for index in budgets.indices { budgets[index].limit = nil }
    }
    let stated = cost.isUnlimited ? expected : highest
    if cost.choices > 1, budgets.contains(where: { $0.limit ?? .maximum < stated }) {
      throw .forbidden(
        "These \(cost.choices) choices could cost more than your whole budget. "
          + "Lower n or max_tokens.")
    }
    let shares = budgets.map { budget in
      let isOwn = budget == budgets[0]
      var reservation = reservation(in: budget, of: expected)
      if isOwn || caller.frontEnd != nil {
        reservation.worstCase = Tokens.clamped(highest.billionths)
      }
      if !isOwn { reservation.parallelRequests = Self.parallelPeople }
      return Share(
        budget: budget, needsAdmission: (isOwn ? budgets : [budget]).contains { $0.limit != nil },
        reservation: reservation,
        row: row(in: budget, of: caller, model: call.model, endUser: cost.endUser))
    }
    return Hold(quote: quote, endUser: cost.endUser, time: now, shares: shares)
  }

  /// Returns nil if the gateway has no prices.
  private func quote(for call: ProviderCall, _ cost: RequestCost, needsPrice: Bool)
    throws(APIError) -> Quote?
  {
    guard let list = prices() else { return nil }
    let quote = Quote(
      list, model: call.model, cost, providers: try providers.candidates(for: call),
      needsPrice: needsPrice)
    guard let gap = quote.gaps.first else { return quote }
    if needsPrice, list.isCatalogPending { throw .unavailable("The prices are not loaded yet.") }
    warnOfMissingPrice(gap.model, at: gap.provider.name)
    if quote.upstreams.isEmpty { throw refusal("unpriced", .unpriced(gap)) }
    for gap in quote.gaps where needsPrice { gap.provider.monitor.recordSkip(reason: "unpriced") }
    return quote
  }

  private func row(in budget: MoneyBudget, of caller: Caller, model: String?, endUser: String?)
    -> LedgerRow?
  {
    switch budget.scope {
    case .user: LedgerRow(model: model, key: caller.keyLabel, team: caller.team, endUser: endUser)
    case .key: nil
    case .team: LedgerRow(model: model, endUser: caller.name)
    }
  }

  /// Reserves the cost of a request in all of the caller's budgets, or in none.
  ///
  /// - Throws: `APIError` with status 402 if one is spent, or 429 if requests in flight have reserved
  ///   its rest.
  func admit(_ request: Hold) async throws -> Hold {
    var hold = Hold(quote: request.quote, endUser: request.endUser, time: request.time, shares: [])
    var rest = Tokens.maximum
    do {
      // The caller's own budget comes last, because its hold depends on the rest of the others.
      for var share in request.shares.reversed() {
        if share.needsAdmission {
          if share.budget == request.shares[0].budget { share.reservation.sharedRest = rest }
          let admission = try await limiter.reserve(share.reservation, isStrict: true)
          let status = admission.decision.status
          rest = min(rest, status.limit.tokens - status.used)
          guard let reservation = admission.reservation else {
            throw rest <= 0 ? exhausted(share.budget) : refusal("reserved", .budgetReserved)
          }
          share.reservation = reservation
        }
        hold.shares.insert(share, at: 0)
      }
    } catch {
      await release(hold)
      throw error
    }
    return hold
  }

  /// Releases the hold of a request that has used nothing.
  func release(_ hold: Hold) async { await settle(Bill(releasing: hold)) }

  /// Charges the cost of a request, records its tokens and releases its hold.
  func settle(_ bill: Bill) async {
    let amount = bill.charge?.amount.billionths ?? 0
    for reservation in bill.reservations { await limiter.settle(reservation, used: amount) }
  }

  /// Prices a reading. The result must be passed to ``settle(_:)``.
  func bill(_ hold: Hold, _ reading: UsageMeter.Reading, record: UsageRecord) -> Bill {
    let usage = reading.usage
    let charge = hold.quote?.charge(for: usage, record)
    if charge?.isEstimate == true { warnOfMissingPrice(record.model, at: record.provider ?? "") }
    let isEstimate = reading.isEstimate || charge?.isEstimate == true
    if isEstimate { Counter(label: "cortex_estimated_charges_total").increment() }
    let totals = SpendTotals(
      requests: 1, inputTokens: usage.input, cachedTokens: usage.cachedInput,
      outputTokens: usage.output, estimatedRequests: isEstimate ? 1 : 0)
    let reservations = hold.shares.map { share in
      var reservation = share.reservation
      if var row = share.row {
        row.upstream = record.provider ?? ""
        reservation.ledgerEntry = LedgerEntry(
          account: share.budget.account, row: row, time: hold.time, totals: totals)
      }
      return reservation
    }
    return Bill(charge, reservations)
  }

  private var now: Int64 { Int64(time.unixSeconds) }

  private func reservation(in budget: MoneyBudget, of amount: Money) -> TokenReservation {
    budget.reservation(of: amount, in: Period(budget.period ?? defaultPeriod, containing: now))
  }

  private func exhausted(_ budget: MoneyBudget) -> APIError {
    let length = budget.period ?? defaultPeriod
    let end = HTTPDate.text(Period.end(of: length, containing: now))
    let owner = [.team: "team's ", .key: "API key's "][budget.scope] ?? ""
    let message =
      "Your \(owner)budget of \(budget.limit ?? .zero) \(currency ?? "") "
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
      "A model or its tier has no price",
      metadata: ["model": "\(model?.prefix(128) ?? "")", "provider": "\(upstream)"])
  }
}

extension APIError {
  fileprivate static func unpriced(_ gap: Quote.Gap) -> APIError {
    let subject = gap.model.map { "The model \"\($0.prefix(128))\"" } ?? "A request without a model"
    let variant = gap.variant.map { " with \($0.field) \"\($0.value)\"" } ?? ""
    let remedy = gap.variant.map { "Omit \($0.field)" } ?? "Use another model"
    let message =
      "\(subject)\(variant) has no price at the upstream \"\(gap.provider.name)\", so it cannot be "
      + "charged to your budget. \(remedy), or ask the operator to add a price."
    let param = gap.variant?.field ?? "model"
    return APIError(
      status: 403,
      ErrorObject(message, type: "invalid_request_error", param: param, code: "model_not_priced"))
  }

  /// A budget is not spent, but has no room until another request has ended.
  package static var budgetReserved: APIError {
    var error = rateLimited(
      "Requests in flight have reserved the rest of your budget. Retry when they have ended.")
    error.retryAfter = .seconds(1)
    return error
  }
}
