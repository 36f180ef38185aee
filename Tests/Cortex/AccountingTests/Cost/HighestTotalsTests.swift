import Core
import Logging
import Redis
import TestSupport
import Testing

@testable import Accounting

@Suite(.sharedServers, .serialized) struct HighestTotalsTests {
  private let time = ManualTime(.seconds(1), unixSeconds: 1_800_000_000)
  private let day = Period(.day, containing: 1_800_000_000)

  private func replica(_ redis: RedisClient) -> HighestTotals {
    let store = RedisTokenBudgetStore(
      clients: redis.lanes, configuration: .init(timeout: .seconds(60)))
    return HighestTotals(store, client: redis, time: time, logger: .silent)
  }

  private var request: TokenReservation {
    MoneyBudget(limit: Money(billionths: 10), id: "ada", account: "ada").reservation(
      of: .zero, in: day)
  }

  private func emptyServers() async throws -> [RedisClient] {
    let servers = try [SharedServers.redis6, SharedServers.redis8].map { try #require($0) }
    for server in servers { try await server.command("FLUSHALL") }
    return servers
  }

  @Test func replicasRaiseALostTotalOnceAndChargeOnTopOfIt() async throws {
    for redis in try await emptyServers() {
      let first = replica(redis)
      let second = replica(redis)
      try await first.settle(request, used: 3)
      try await second.settle(request, used: 4)
      try await redis.command("FLUSHALL")
      #expect(try await first.settle(request, used: 0).used == 3)
      #expect(try await second.settle(request, used: 3).used == 10)
      #expect(try await first.settle(request, used: 0).used == 10)
      try await redis.command("FLUSHALL")
      #expect(try await first.admit(request, holdFor: .seconds(60)).reservation == nil)
    }
  }

  @Test func anIdleReplicaRestoresItsTotalsForTheOthers() async throws {
    for redis in try await emptyServers() {
      let idle = replica(redis)
      await idle.check()
      try await idle.settle(request, used: 10)
      try await redis.command("FLUSHALL")
      await idle.check()
      #expect(try await replica(redis).settle(request, used: 0).used == 10)
    }
  }

  @Test func aLossOfOnlyTheChargesSinceTheLastCountIsRepaired() async throws {
    for redis in try await emptyServers() {
      let idle = replica(redis)
      await idle.check()
      try await idle.settle(request, used: 10)
      let dropCharges = """
        for _, key in ipairs(redis.call('KEYS', '*')) do
          if not key:find('replica:') then redis.call('DEL', key) end
        end
        """
      _ = try await redis.evaluate(
        RedisScript(name: "drop", source: dropCharges), keys: [], timeout: .seconds(60))
      await idle.check()
      #expect(try await replica(redis).settle(request, used: 0).used == 10)
    }
  }

  @Test func aTotalIsNotRaisedAfterItsPeriod() async throws {
    let redis = try await emptyServers()[0]
    let replica = replica(redis)
    try await replica.settle(request, used: 3)
    try await redis.command("FLUSHALL")
    time.advance(by: .seconds(86_400))
    #expect(try await replica.settle(request, used: 1).used == 1)
  }
}
