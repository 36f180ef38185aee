import Core
import Logging
import Redis
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Checks the version of the data in Redis, and brings earlier data up to date before the gateway is ready.
///
/// Data without a version can have an address under several spellings. Version 1 has it only in lower case, so the
/// spend, the IDs and the team of each other spelling are added to that one. Every step can be repeated, also by
/// several replicas at once, and each start repeats them in case an earlier gateway has written since.
final class RedisMigration: Service {
  private struct LaterVersion: Error {
    let text: String
  }

  private static let version = "1"
  private static let versionKey = "cortex:version"
  private static let maximumSpellings = 10_000
  private static let timeout = Duration.seconds(2)
  /// Each start renews it. It is far longer than the ledger keeps a month.
  private static let versionLifetime = Duration.seconds(10 * 366 * 86_400)
  /// ARGV: this gateway's version, and its lifetime in ms. Sets it unless there is another, and returns the version.
  private static let versioning = RedisScript(
    name: "version",
    source: """
      local version = redis.call('GET', KEYS[1]) or ARGV[1]
      if version == ARGV[1] then redis.call('SET', KEYS[1], version, 'PX', ARGV[2]) end
      return version
      """)

  private let stores: BudgetStores.Shared
  private let tokenLimit: TokenLimit
  private let addresses: Set<String>
  private let keysByOwner: [String: [APIKey]]
  private let time: any TimeSource
  private let logger: Logger
  private let health = Mutex(Health.unhealthy("it is being checked"))
  /// The spellings that requests have had.
  private let seen = Mutex<Set<String>>([])

  /// - Parameters:
  ///   - tokenLimit: That of a user's budget in tokens.
  ///   - file: The keys file at the start.
  init(
    _ stores: BudgetStores.Shared, tokenLimit: TokenLimit, file: APIKeys,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.stores = stores
    self.tokenLimit = tokenLimit
    addresses = file.capitalizedAddresses
    keysByOwner = Dictionary(grouping: file.all, by: \.owner)
    self.time = time
    self.logger = logger
  }

  var readinessCheck: HealthCheck { HealthCheck("data") { self.health.withLock { $0 } } }

  /// Ends once the data is up to date.
  ///
  /// - Throws: `FatalError` if a later gateway has written it, in a version that this one would misread.
  func run() async throws {
    try await cancelWhenGracefulShutdown { [self] in
      var backoff = Backoff(.milliseconds(50) ... .seconds(1))
      while true {
        do {
          try await migrate()
          return health.withLock { $0 = .healthy }
        } catch let error as LaterVersion {
          throw FatalError(
            "the data in Redis has version \(error.text.oneLine(to: 20)) (\(Self.versionKey)), and this "
              + "cortex-api reads only version \(Self.version): run the later release")
        } catch {
          health.withLock { $0 = .unhealthy("it cannot be checked: \(error)".oneLine(to: 300)) }
        }
        try await time.sleep(for: backoff.next())
      }
    }
  }

  /// Gives a person the IDs and the team of a spelling that a request has.
  ///
  /// Redis has only the hashes of those names, so the start finds none for someone who has never been charged. After
  /// a failure, another replica or the next start tries again, so that no further request waits for Redis.
  func adoptRecords(of spelling: String) async {
    let isNew = seen.withLock { seen in
      if seen.count >= Self.maximumSpellings { seen = [] }
      return seen.insert(spelling).inserted
    }
    if isNew { try? await moveRecords(of: spelling) }
  }

  private func migrate() async throws {
    let reply = try await stores.ledger.client.evaluate(
      Self.versioning, keys: [Self.versionKey],
      arguments: [.string(Self.version), .integer(Self.versionLifetime.inMilliseconds)],
      timeout: Self.timeout)
    guard reply.string == Self.version else { throw LaterVersion(text: reply.string ?? "") }
    for address in addresses {
      try await moveRecords(of: address)
      try await mergeKeyBudgets(of: address)
    }
    var month = Period(.month, containing: Int64(time.unixSeconds))
    // The ledger keeps a month for a year after its end.
    for _ in 0...12 {
      for account in try await stores.ledger.accounts(in: month, after: "", limit: .max)
      where account.hasPrefix("user:") && UserName.normalized(account) != account {
        try await merge(account, in: month)
      }
      month = month.previousMonth
    }
  }

  private func merge(_ source: String, in month: Period) async throws {
    let target = UserName.normalized(source)
    try await moveRecords(of: Caller.name(ofAccount: source))
    try await stores.tokens.merge(
      TokenReservation(source, limit: tokenLimit, estimate: nil),
      into: TokenReservation(target, limit: tokenLimit, estimate: nil))
    try await merge(
      MoneyBudget(id: source, account: source), into: MoneyBudget(id: target, account: target))
    try await mergeKeyBudgets(of: Caller.name(ofAccount: source))
    // The month comes last, because its list is how a later start finds what is left to do.
    for period in month.daysOfMonth + [month] {
      try await stores.ledger.merge(source, into: target, in: period)
    }
    logger.notice(
      "The data of an address with capitals was added to that in lower case",
      metadata: ["user": "\(Caller.name(ofAccount: target))", "month": "\(month.name)"])
  }

  /// A key's own budget is stored with its owner's account, also if that is a front end's, which has no spend.
  private func mergeKeyBudgets(of spelling: String) async throws {
    for key in keysByOwner[UserName.normalized(spelling)] ?? [] {
      try await merge(
        MoneyBudget(id: key.budgetID, account: Caller.account(of: spelling)),
        into: MoneyBudget(id: key.budgetID, account: Caller.account(of: key.owner)))
    }
  }

  private func merge(_ source: MoneyBudget, into target: MoneyBudget) async throws {
    for length in Period.Length.allCases {
      let period = Period(length, containing: Int64(time.unixSeconds))
      try await stores.money.merge(
        source.reservation(of: .zero, in: period), into: target.reservation(of: .zero, in: period))
    }
  }

  private func moveRecords(of spelling: String) async throws {
    let name = UserName.normalized(spelling)
    try await RememberedTeams.copy(from: spelling, to: name, in: stores.owners)
    for kind in [StoredObjects.Kind.files, .responses] {
      try await stores.owners.move(
        kind.rawValue, from: Caller.account(of: spelling), to: Caller.account(of: name))
    }
  }
}
