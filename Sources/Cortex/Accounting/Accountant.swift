package import LLMProtocols
package import Logging
package import Providers
package import ServiceKit

/// Admits requests that are within their user's budgets in tokens and money.
///
/// ```swift
/// let admission = try await accountant.admit(call, of: caller, expected: usage, start: now)
/// guard let tracker = admission.tracker else { throw APIError.rateLimited("…") }
/// await tracker.settle(reading)
/// await tracker.requestEnded(throwing: nil)
/// ```
package final class Accountant: Sendable {
  /// The decision about one request.
  package struct Admission {
    /// `nil` if the token budget is exhausted.
    package let tracker: UsageTracker?
    /// The response headers that describe the token budget.
    package let headers: [(name: String, value: String)]
  }

  /// Answers queries about what users have spent.
  package let spendReport: SpendReport
  /// They reload the prices and retry settlements. Stop them after the last request has ended.
  package let services: [ServiceRunner.Entry]
  let tokens: TokenLimiter
  let spend: SpendLimiter
  let metrics = UsageMetrics()

  /// - Parameters:
  ///   - options: The limits and the prices file.
  ///   - stores: Where budgets and spend are kept.
  ///   - providers: Knows which upstreams, and so which prices, a model can have.
  ///   - holdFor: How long a reservation lasts if it is never settled.
  ///   - logger: Reports outages of the stores, and missing prices.
  /// - Throws: If the prices file is invalid.
  package init(
    _ options: UserOptions, stores: BudgetStores, providers: ProviderSet, holdFor: Duration,
    logger: Logger
  ) throws(FatalError) {
    let prices = try options.pricesFile.map { path throws(FatalError) in
      try ReloadingFile(
        "prices file", path: path, limit: PriceTable.maximumBytes, logger: logger,
        parse: { try PriceTable(parsing: $0) })
    }
    let settlements = DeferredSettlements(store: stores.tokens, logger: logger)
    tokens = TokenLimiter(
      store: stores.tokens, settlements: settlements,
      limit: TokenLimit(tokens: options.tokensPerInterval, interval: options.interval),
      holdFor: holdFor, logger: logger)
    spend = SpendLimiter(
      options, holdFor: holdFor, prices: { prices?.value },
      upstreams: { model throws(APIError) in
        try providers.candidates(for: model).map { ($0.name, $0.upstreamName(of: model)) }
      }, store: stores.money, logger: logger)
    spendReport = SpendReport(limiter: spend, ledger: stores.ledger)
    var services = [ServiceRunner.Entry(settlements, name: "settlements")]
    if let prices { services += [.init(prices), .init(spend.settlements, name: "spend")] }
    self.services = services
  }

  /// Whether requests are priced, which requires their model to be known.
  package var hasPrices: Bool { spend.currency != nil }

  /// Reserves tokens and money for a request. Its tracker must be told when the request has ended.
  ///
  /// - Parameters:
  ///   - call: The request.
  ///   - caller: Whose budgets to charge.
  ///   - expected: The estimated prompt, and the most that the request may generate.
  ///   - start: When the request arrived, as an instant of `SystemTime`.
  /// - Throws: `CancellationError`, or `APIError` if the budget in money refuses the request: with
  ///   status 402 if it is spent, 403 if the model has no price, or 429 if the rest is reserved.
  package func admit(
    _ call: ProviderCall, of caller: Caller, expected: TokenUsage, start: Duration
  ) async throws -> Admission {
    let (admission, hold) = try await reserve(for: caller, model: call.model, expected: expected)
    guard let admission, !admission.isRefused else {
      if let hold { await spend.release(hold) }
      guard let admission else { throw CancellationError() }
      return Admission(tracker: nil, headers: admission.headers)
    }
    let record = UsageRecord(
      endpoint: call.endpoint, model: call.model ?? "", user: caller.name, start: start,
      promptTokens: expected.input)
    return Admission(
      tracker: UsageTracker(record, admission: admission, hold: hold, accountant: self),
      headers: admission.headers)
  }

  /// Asks both budgets at once, so that their commands share one round trip to Redis.
  private func reserve(
    for caller: Caller, model: String?, expected: TokenUsage
  ) async throws -> (TokenLimiter.Admission?, SpendLimiter.Hold?) {
    guard hasPrices else { return (try await tokens.admit(caller, estimate: expected.input), nil) }
    async let admission = try? tokens.admit(caller, estimate: expected.input)
    do {
      let hold = try await spend.admit(caller, model: model, expected: expected)
      return (await admission, hold)
    } catch {
      if let reservation = await admission?.reservation {
        await tokens.settle(reservation, used: 0)
      }
      throw error
    }
  }
}
