import TestSupport
import Testing

@testable import Accounting

@Suite(.sharedServers, .timeLimit(.minutes(5))) struct SettlementTests {
  private let limit = TokenLimit(tokens: 100, interval: .seconds(3600))

  @Test(arguments: StoreKind.allCases)
  func failedRequestReleasesItsHold(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let settlement = try await fixture.settle(try await fixture.hold("ann", limit, 100), 0)
    #expect(settlement.status.remaining == 100)
    #expect(settlement.status.timeUntilReset == .zero)
  }

  @Test(arguments: StoreKind.allCases)
  func repeatedSettlementCountsOnce(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let reservation = try await fixture.hold("ann", limit, 50)
    for _ in 0..<3 {
      let settlement = try await fixture.settle(reservation, 30)
      #expect(settlement.status.used == 30)
      #expect(settlement.status.held == 0)
      #expect(settlement.reservation.charged == 30)
    }
    // Later settlements can only raise the total.
    let settled = try await fixture.settle(reservation, 30).reservation
    let more = try await fixture.settle(settled, 45)
    #expect(more.status.used == 45)
    #expect(try await fixture.settle(more.reservation, 10).status.used == 45)
  }

  @Test(arguments: StoreKind.allCases)
  func settlesIncrementally(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    var reservation = try await fixture.hold("ann", limit, 50, holdFor: .seconds(60))
    for (used, held) in [(10, 40), (10, 40), (35, 15), (60, 0), (55, 0)] {
      try await fixture.advance(by: .seconds(50))
      let settlement = try await fixture.settle(reservation, used, keepFor: .seconds(60))
      #expect(settlement.status.held == held)
      #expect(settlement.status.used == max(used, reservation.charged))
      reservation = settlement.reservation
      #expect(reservation.isHeld)
    }
    let last = try await fixture.settle(reservation, 61)
    #expect(last.status.used == 61)
    #expect(!last.reservation.isHeld)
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
    let bucket = try await fixture.settle(reservation, 10, keepFor: .seconds(30))
    try await fixture.advance(by: .seconds(30))
    let more = try await fixture.settle(bucket.reservation, 25, keepFor: .seconds(30))
    #expect(more.status.used == 25)
    #expect(more.status.held == 0)
    #expect(!more.reservation.isHeld)
    #expect(try await fixture.settle(more.reservation, 40).status.used == 40)
  }

  @Test(arguments: StoreKind.allCases)
  func usageCountsFromTheTimeOfSettlement(kind: StoreKind) async throws {
    let fixture = try await kind.fixture()
    let reservation = try await fixture.hold("ann", limit, 50, holdFor: .seconds(7200))
    try await fixture.advance(by: .seconds(7000))
    let status = try await fixture.settle(reservation, 50).status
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
      #expect(refusal?.reason == .tooManyInFlight)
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
