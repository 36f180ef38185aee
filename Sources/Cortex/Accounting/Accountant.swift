package import LLMProtocols
package import Logging
package import Providers
package import ServiceKit

/// Admits requests that are within their user's budgets in tokens and money.
///
/// ```swift
/// let admission = try await accountant.admit(call, of: caller, cost: cost, start: now)
/// let tracker = try admission.tracker.get()
/// let outcome = RequestOutcome(usage: reading)
/// await tracker.settle(outcome)
/// tracker.report(outcome)
/// ```
package final class Accountant: Sendable {
  /// The decision about one request.
  package struct Admission {
    /// Fails with status 429 if the token budget has no room.
    package let tracker: Result<UsageTracker, APIError>
    /// The response headers that describe the token budget.
    package let headers: [(name: String, value: String)]
  }

  /// What one model call has reserved, or is about to.
  struct Reservations {
    var tokens: TokenReservation
    var money: SpendLimiter.Hold
    let prompt: PromptHistory.Prompt
  }

  package let users: UserDirectory
  /// Nil without an issuer.
  package let personalKeys: PersonalKeyService?
  package let storedObjects: StoredObjects
  /// Answers queries about what users have spent.
  package let spendReport: SpendReport
  /// They reload the files, renew holds and retry settlements. Stop them after the last request.
  package let services: [ServiceRunner.Entry]
  /// Fails until the data in Redis is up to date. Nil without Redis.
  package let readinessCheck: HealthCheck?
  let tokens: TokenLimiter
  let spend: SpendLimiter
  let metrics: UsageMetrics
  let prompts = PromptHistory()
  let rates = ReasoningRates()
  private let table: ReloadingFile<PriceTable>?
  private let catalog: CatalogSource?

  /// - Parameters:
  ///   - options: The limits and the prices file.
  ///   - catalog: Has the prices that the file lacks.
  ///   - issuers: Identifies the users of tokens.
  ///   - stores: Where budgets and spend are kept.
  ///   - providers: Knows which upstreams, and so which prices, a model can have.
  ///   - logger: Reports outages of the stores, and missing prices.
  /// - Throws: If the keys or the prices file is invalid, or a budget in money would not outlast a restart.
  package init(
    _ options: UserOptions, catalog: CatalogSource? = nil, issuers: TokenIssuers? = nil,
    stores: BudgetStores,
    providers: ProviderSet, logger: Logger
  ) throws(FatalError) {
    if options.budget != nil, let missing = stores.missingStorage {
      throw FatalError("--budget requires \(missing)")
    }
    let table = try options.pricesFile.map { path throws(FatalError) in
      try ReloadingFile(
        "prices file", path: path, limit: PriceTable.maximumBytes, logger: logger,
        parse: {
          try PriceTable(
            parsing: $0, hasCatalog: catalog != nil, upstreams: providers.all.map(\.name))
        })
    }
    self.table = table
    self.catalog = catalog
    let keys = try options.keysFile.map { path throws(FatalError) in
      try KeyRing(
        path: path,
        budgetsRequire: options.hasPrices ? stores.missingStorage : "--model-catalog or --prices",
        issuers: issuers, logger: logger)
    }
    let file = keys?.current ?? .empty
    issuers?.warnIfNobodyIsAdmitted(by: file, logger: logger)
    let limit = TokenLimit(tokens: options.tokensPerInterval, interval: options.interval)
    let migration = stores.shared.map {
      RedisMigration($0, tokenLimit: limit, file: file, logger: logger)
    }
    readinessCheck = migration?.readinessCheck
    let owners = OwnershipRecords(store: stores.owners)
    var personal: PersonalKeyService?
    if let keys, issuers != nil {
      personal = PersonalKeyService(
        store: stores.personalKeys,
        cache: PersonalKeyCache(store: stores.personalKeys, file: keys, logger: logger), file: keys,
        missingStorage: stores.missingStorage, logger: logger)
    }
    personalKeys = personal
    users = UserDirectory(
      options, keys: keys, tokens: issuers, records: owners, personal: personal?.cache,
      migration: migration)
    if !users.remembersTeams,
      let key = file.all.first(where: { $0.userHeader == nil && file.lacksTeam($0.owner) })
    {
      logger.warning(
        "An API key is refused, because its owner has no team and there is no default team",
        metadata: ["owner": "\(key.owner)"])
    }
    metrics = UsageMetrics(namesUsers: options.namesUsersInMetrics)
    storedObjects = StoredObjects(records: owners, refusesUnknownIDs: options.hasSeveralUsers)
    let settlements = DeferredSettlements(store: stores.tokens, logger: logger)
    tokens = TokenLimiter(
      store: stores.tokens, settlements: settlements, limit: limit, logger: logger)
    let prices: @Sendable () -> PriceList? = {
      guard table != nil || catalog != nil else { return nil }
      let loaded = catalog?.catalog
      return PriceList(
        table: table?.value, catalog: loaded, isCatalogPending: catalog != nil && loaded == nil)
    }
    spend = SpendLimiter(
      options, prices: prices, providers: providers, store: stores.money,
      logger: logger)
    spendReport = SpendReport(
      limiter: spend, ledger: stores.ledger, users: users,
      namesUsersInMetrics: options.namesUsersInMetrics)
    var services: [ServiceRunner.Entry] = [
      .init(settlements, name: "settlements"), .init(spend.settlements, name: "spend"),
      .init(tokens, name: "token holds"), .init(spend.limiter, name: "money holds"),
      .init(owners, name: "owners"),
    ]
    if let table { services.append(.init(table)) }
    if let catalog { services.append(.init(catalog, name: "model catalog")) }
    if let keys { services.append(.init(keys.file)) }
    if let personal { services.append(.init(personal.cache, name: "personal keys")) }
    if let teams = users.remembered { services.append(.init(teams, name: "remembered teams")) }
    for verifier in issuers?.verifiers ?? [] {
      services.append(.init(verifier.keys, name: "issuer's keys"))
    }
    if let totals = stores.shared?.highestTotals { services.append(.init(totals, name: "totals")) }
    if let migration {
      services.append(.init(migration, name: "stored data", whenFinished: .keepRunning))
    }
    let names = NameCheck(
      keys: keys, prices: table, catalog: catalog, providers: providers, ledger: stores.ledger,
      logger: logger)
    services.append(.init(names, name: "name check"))
    self.services = services
  }

  /// Each source of prices, and why its latest version is not in use.
  package var priceSources: [(name: String, failure: String?)] {
    [catalog.map { ("catalog", $0.failure) }, table.map { ("file", $0.failure) }].compactMap { $0 }
  }

  /// Counts a request against the requests per minute of the caller's API key.
  ///
  /// - Throws: `CancellationError`, or `APIError` with status 429.
  package func countRequest(of caller: Caller) async throws {
    guard let key = caller.key, let limit = key.requestsPerMinute else { return }
    try await count(
      "requests:\(key.keyHash.text)", perMinute: limit,
      refusal: "Your API key allows \(limit) requests per minute.")
  }

  /// Counts a request that creates, lists or revokes personal keys, because each makes work for the store.
  ///
  /// - Parameter action: The verb, such as `revoke`. Each has its own count, so that no other prevents a revocation.
  /// - Throws: `CancellationError`, or `APIError` with status 429.
  package func countKeyRequest(to action: String, of caller: Caller) async throws {
    guard caller.token != nil else { return }
    let limit = 3 * PersonalKeyService.maximumPerOwner
    try await count(
      "\(action)-keys:\(caller.account)", perMinute: limit,
      refusal: "You can ask to \(action) keys \(limit) times per minute.")
  }

  private func count(_ id: String, perMinute limit: Int, refusal: String) async throws {
    let admission = try await tokens.admit(
      TokenReservation(id, limit: TokenLimit(tokens: limit, interval: .seconds(60)), estimate: 1))
    if let reservation = admission.reservation { return await tokens.settle(reservation, used: 1) }
    var error = APIError.rateLimited(refusal)
    error.error.type = "requests"
    error.retryAfter = max(admission.decision.refusal?.retryAfter ?? .zero, .seconds(1))
    throw error
  }

  /// Reserves tokens and money for a request. Settle its tracker when the request has ended.
  ///
  /// - Parameters:
  ///   - call: The request.
  ///   - caller: Whose budgets to charge.
  ///   - cost: The estimated prompt, and the most that the request may generate.
  ///   - start: When the request arrived, as an instant of `SystemTime`.
  /// - Throws: `CancellationError`, or `APIError` if the budget in money refuses the request: with
  ///   status 402 if it is spent, 403 if the model has no price, or 429 if the rest is reserved.
  package func admit(
    _ call: ProviderCall, of caller: Caller, cost: RequestCost, start: Duration
  ) async throws -> Admission {
    let (admission, reserved) = try await reserve(reservations(for: caller, call, cost))
    let record = UsageRecord(
      endpoint: call.endpoint, model: call.model ?? "", user: caller.name, start: start,
      promptTokens: cost.promptTokens)
    let tracker = reserved.map {
      UsageTracker(record, of: caller, reservations: $0, accountant: self)
    }
    return Admission(
      tracker: tracker.map { .success($0) } ?? .failure(admission.error), headers: admission.headers
    )
  }

  /// Returns reservations that hold nothing yet, but can be charged.
  func reservations(for caller: Caller, _ call: ProviderCall, _ cost: RequestCost) throws(APIError)
    -> Reservations
  {
    // Only a price depends on the cache.
    let prompt =
      table == nil && catalog == nil
      ? PromptHistory.Prompt()
      : prompts.prompt(of: cost, account: caller.account, model: call.model)
    let money = try spend.hold(for: caller, call, cost, cachedTokens: prompt.cachedTokens)
    return Reservations(tokens: tokens.reservation(for: caller, cost), money: money, prompt: prompt)
  }

  /// Reserves in both kinds of budget, or in neither.
  ///
  /// - Returns: The decision of the token budget, and the reservations unless it has refused.
  func reserve(_ wanted: Reservations) async throws -> (TokenLimiter.Admission, Reservations?) {
    var reserved = wanted
    let admission =
      try await wanted.money.needsAdmission
      ? admit(wanted.tokens, andMoney: &reserved.money) : tokens.admit(wanted.tokens)
    guard let reservation = admission.reservation else { return (admission, nil) }
    reserved.tokens = reservation
    return (admission, reserved)
  }

  /// Asks both budgets at once, so that their commands share one round trip to Redis.
  private func admit(_ wanted: TokenReservation, andMoney money: inout SpendLimiter.Hold)
    async throws
    -> TokenLimiter.Admission
  {
    async let decision = try? tokens.admit(wanted)
    do {
      money = try await spend.admit(money)
    } catch {
      if let reservation = await decision?.reservation { await tokens.settle(reservation, used: 0) }
      throw error
    }
    let admission = await decision
    if admission?.reservation == nil { await spend.release(money) }
    guard let admission else { throw CancellationError() }
    return admission
  }
}
