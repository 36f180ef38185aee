import TestSupport
import Testing

@testable import Accounting

@Suite(.sharedServers, .timeLimit(.minutes(5))) struct SettlementTests {
  private let limit = TokenLimit(tokens: 100, interval: .seconds(3600))

  @Test(arguments: StoreKind.allCases)
  func failedRequestReleasesItsHold(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let settlement = try await fixture.settle(try await fixture.hold("ann", limit, 100), 0)
    #expect(settlement.remaining == 100)
    #expect(settlement.timeUntilReset == .zero)
  }

  @Test(arguments: [StoreKind.redis6, .redis7, .redis8], [0, 3000])
  func unansweredSettlementCountsOnce(kind: StoreKind, pause: Int) async throws {
    let fixture = try await kind.fixture("unanswered-\(pause)")
    var reservation = try await fixture.hold("ann", limit, 50, holdFor: .seconds(1))
    reservation.isUnanswered = true
    for _ in 0..<3 {
      try await fixture.advance(by: .milliseconds(pause))
      let status = try await fixture.settle(reservation, 30)
      #expect(status.used == 30)
      #expect(status.held == 0)
    }
  }

  @Test(arguments: StoreKind.allCases)
  func renewalKeepsAHoldButRevivesNone(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let reservation = try await fixture.hold("ann", limit, 50, holdFor: .seconds(60))
    for (seconds, held) in [(50, 50), (50, 50), (59, 50), (60, 0), (1, 0)] {
      try await fixture.advance(by: .seconds(seconds))
      try await fixture.store.renew(reservation, holdFor: .seconds(60))
      #expect(try await fixture.admit("ann", limit, 101).status.held == held)
    }
  }

  @Test(arguments: StoreKind.allCases)
  func unsettledHoldExpires(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    for _ in 0..<10 { _ = try await fixture.hold("ann", limit, 10, holdFor: .seconds(30)) }
    try await fixture.advance(by: .milliseconds(29_999))
    #expect(try await fixture.admit("ann", limit, 1).status.held == 100)
    try await fixture.advance(by: .milliseconds(1))
    #expect(try await fixture.admit("ann", limit, 1).status.held == 1)
  }

  @Test(arguments: StoreKind.allCases)
  func lateSettlementStillCounts(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let reservation = try await fixture.hold("ann", limit, 50, holdFor: .seconds(30))
    try await fixture.advance(by: .seconds(30))
    let status = try await fixture.settle(reservation, 25)
    #expect(status.used == 25)
    #expect(status.held == 0)
  }

  @Test(arguments: StoreKind.allCases)
  func usageCountsFromTheTimeOfSettlement(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let reservation = try await fixture.hold("ann", limit, 50, holdFor: .seconds(7200))
    try await fixture.advance(by: .seconds(7000))
    let status = try await fixture.settle(reservation, 50)
    #expect(status.used == 50)
    #expect(status.timeUntilReset >= .seconds(3600))
  }

  @Test func limitsRequestsInFlight() async throws {
    var configuration = MemoryTokenBudgetStore.Configuration()
    configuration.maximumHolds = 3
    let fixtures = [
      StoreFixture(memory: configuration),
      try await StoreFixture(
        redis: #require(SharedServers.redis7), name: #function, maximumHolds: 3),
    ]
    for fixture in fixtures {
      var open: [TokenReservation] = []
      for _ in 0..<3 { open.append(try await fixture.hold("ann", limit)) }
      let refusal = try await fixture.admit("ann", limit).refusal
      #expect(refusal?.retryAfter == .zero)
      #expect(try await fixture.admit("bob", limit).reservation != nil)
      _ = try await fixture.settle(open[0], 1)
      #expect(try await fixture.admit("ann", limit).reservation != nil)
    }
  }

  @Test(arguments: [StoreKind.redis7, .redis6, .redis8], 1...UInt64(Soak.size(2, soaking: 4)))
  func redisAndMemoryAgree(kind: StoreKind, seed: UInt64) async throws {
    let limit = TokenLimit(
      tokens: 1000, interval: .milliseconds(3_600_000 + Int64(seed % 2) * 1234))
    var schedule = Schedule(seed: seed, limit: limit, users: 3)
    var memory = ScheduleRunner(StoreFixture(), limit)
    var redis = ScheduleRunner(try await kind.fixture("agree-\(seed)"), limit)
    for step in 0..<400 {
      let next = schedule.next()
      let expected = try await memory.run(next)
      let outcome = try await redis.run(next)
      #expect(outcome == expected, "seed \(seed), step \(step): \(next)")
    }
  }
}
