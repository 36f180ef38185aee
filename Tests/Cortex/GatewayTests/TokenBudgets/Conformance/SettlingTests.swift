import TestSupport
import Testing

@testable import Gateway

@Suite(.sharedServers, .timeLimit(.minutes(5))) struct SettlingTests {
  private let limit = TokenLimit(tokens: 100, interval: .seconds(3600))

  @Test(arguments: StoreKind.allCases)
  func aFailedRequestGivesAllBack(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let settlement = try await subject.settle(try await subject.hold("ann", limit, 100), 0)
    #expect(settlement.standing.remaining == 100)
    #expect(settlement.standing.untilReset == .zero)
  }

  @Test(arguments: StoreKind.allCases)
  func aSettlementThatIsRepeatedCountsOnce(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let reservation = try await subject.hold("ann", limit, 50)
    for _ in 0..<3 {
      let settlement = try await subject.settle(reservation, 30)
      #expect(settlement.standing.used == 30)
      #expect(settlement.standing.held == 0)
      #expect(settlement.reservation.charged == 30)
    }
    // What comes after it is a correction, and never one downwards.
    let settled = try await subject.settle(reservation, 30).reservation
    let more = try await subject.settle(settled, 45)
    #expect(more.standing.used == 45)
    #expect(try await subject.settle(more.reservation, 10).standing.used == 45)
  }

  @Test(arguments: StoreKind.allCases)
  func aStreamIsSettledBitByBit(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    var reservation = try await subject.hold("ann", limit, 50, holdFor: .seconds(60))
    for (used, held) in [(10, 40), (10, 40), (35, 15), (60, 0), (55, 0)] {
      try await subject.advance(by: .seconds(50))
      let settlement = try await subject.settle(reservation, used, keepFor: .seconds(60))
      #expect(settlement.standing.held == held)
      #expect(settlement.standing.used == max(used, reservation.charged))
      reservation = settlement.reservation
      #expect(reservation.isHeld)
    }
    let last = try await subject.settle(reservation, 61)
    #expect(last.standing.used == 61)
    #expect(!last.reservation.isHeld)
  }

  @Test(arguments: StoreKind.allCases)
  func theHoldOfADeadHolderEnds(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    for _ in 0..<10 { _ = try await subject.hold("ann", limit, 10, holdFor: .seconds(30)) }
    try await subject.advance(by: .milliseconds(29_999))
    #expect(try await subject.admit("ann", limit, 1).standing.held == 100)
    try await subject.advance(by: .milliseconds(1))
    #expect(try await subject.admit("ann", limit, 1).standing.held == 1)
  }

  @Test(arguments: StoreKind.allCases)
  func whoSettlesTooLateIsCountedAllTheSame(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let reservation = try await subject.hold("ann", limit, 50, holdFor: .seconds(30))
    let part = try await subject.settle(reservation, 10, keepFor: .seconds(30))
    try await subject.advance(by: .seconds(30))
    let more = try await subject.settle(part.reservation, 25, keepFor: .seconds(30))
    #expect(more.standing.used == 25)
    #expect(more.standing.held == 0)
    #expect(!more.reservation.isHeld)
    #expect(try await subject.settle(more.reservation, 40).standing.used == 40)
  }

  @Test(arguments: StoreKind.allCases)
  func whatIsSettledCountsFromThen(kind: StoreKind) async throws {
    let subject = try await kind.subject()
    let reservation = try await subject.hold("ann", limit, 50, holdFor: .seconds(7200))
    try await subject.advance(by: .seconds(7000))
    let standing = try await subject.settle(reservation, 50).standing
    #expect(standing.used == 50)
    #expect(standing.untilReset >= .seconds(3600))
  }

  @Test func asManyAreInFlightAsAllowed() async throws {
    var configuration = MemoryTokenBudgetStore.Configuration()
    configuration.maximumHolds = 3
    let subjects = [
      Subject(memory: configuration),
      try await Subject(
        redis: #require(SharedServers.redis7), name: #function, maximumHolds: 3),
    ]
    for subject in subjects {
      var open: [TokenReservation] = []
      for _ in 0..<3 { open.append(try await subject.hold("ann", limit)) }
      let refusal = try await subject.admit("ann", limit).refusal
      #expect(refusal?.reason == .tooManyInFlight)
      #expect(refusal?.retryAfter == .zero)
      #expect(try await subject.admit("bob", limit).reservation != nil)
      _ = try await subject.settle(open[0], 1)
      #expect(try await subject.admit("ann", limit).reservation != nil)
    }
  }

  @Test(arguments: [StoreKind.redis7, .redis6, .redis8], 1...UInt64(Soak.size(2, soaking: 4)))
  func redisAndMemoryAgree(kind: StoreKind, seed: UInt64) async throws {
    let limit = TokenLimit(
      tokens: 1000, interval: .milliseconds(3_600_000 + Int64(seed % 2) * 1234))
    var schedule = Schedule(seed: seed, limit: limit, users: 3)
    var memory = Player(Subject(), limit)
    var redis = Player(try await kind.subject("agree-\(seed)"), limit)
    for step in 0..<400 {
      let next = schedule.next()
      let expected = try await memory.play(next)
      let outcome = try await redis.play(next)
      #expect(outcome == expected, "seed \(seed), step \(step): \(next)")
    }
  }
}
