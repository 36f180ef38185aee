import Core
import LocalServers
import Redis
import TestSupport
import Testing

@testable import Accounting

/// A store with a fake clock.
struct StoreFixture: Sendable {
  let store: any TokenBudgetStore
  let time: ManualTime
  /// The Redis server, if any, and the key that holds its fake clock.
  private let redis: RedisClient?
  private let clockKey: String

  init(memory configuration: MemoryTokenBudgetStore.Configuration = .init()) {
    let time = ManualTime(.seconds(1_000_000))
    self.time = time
    store = MemoryTokenBudgetStore(configuration: configuration, time: time)
    redis = nil
    clockKey = ""
  }

  /// - Parameter name: The test's name, which prefixes its keys.
  init(redis: RedisClient, name: String, maximumHolds: Int = 10_000) async throws {
    time = ManualTime(.seconds(1_000_000))
    self.redis = redis
    clockKey = "clock:\(name)"
    var configuration = RedisTokenBudgetStore.Configuration()
    configuration.keyPrefix = "\(name):"
    configuration.timeout = .seconds(60)
    configuration.maximumHolds = maximumHolds
    store = RedisTokenBudgetStore(
      clients: redis.lanes, configuration: configuration,
      scripts: BudgetScripts(
        clock: "local now = tonumber(redis.call('GET', '\(clockKey)'))\n"))
    try await advance(by: .zero)
  }

  func advance(by duration: Duration) async throws {
    time.advance(by: duration)
    try await redis?.command("SET", clockKey, "\(time.now.inMilliseconds)")
  }

  // MARK: Shorter calls

  func admit(
    _ user: String = "ann", _ limit: TokenLimit, _ estimate: Int? = nil,
    holdFor: Duration = .seconds(600)
  ) async throws -> TokenAdmission {
    try await store.admit(user, limit: limit, estimate: estimate, holdFor: holdFor)
  }

  /// Returns the reservation of a request that must be admitted.
  func hold(
    _ user: String = "ann", _ limit: TokenLimit, _ estimate: Int? = nil,
    holdFor: Duration = .seconds(600), sourceLocation: SourceLocation = #_sourceLocation
  ) async throws -> TokenReservation {
    let admission = try await admit(user, limit, estimate, holdFor: holdFor)
    return try #require(admission.reservation, sourceLocation: sourceLocation)
  }

  func settle(_ reservation: TokenReservation, _ used: Int) async throws -> BudgetStatus {
    try await store.settle(reservation, used: used)
  }

  /// Admits and settles `tokens` at once.
  @discardableResult
  func use(
    _ user: String = "ann", _ limit: TokenLimit, _ tokens: Int
  ) async throws -> BudgetStatus {
    try await settle(try await hold(user, limit, tokens), tokens)
  }
}

extension TokenBudgetStore {
  func admit(
    _ user: String, limit: TokenLimit, estimate: Int?, holdFor: Duration
  ) async throws(BudgetError) -> TokenAdmission {
    try await admit(TokenReservation(user, limit: limit, estimate: estimate), holdFor: holdFor)
  }
}
