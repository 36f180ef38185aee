import LocalServers
import Redis
import Testing

@testable import Gateway

/// What lies in Redis.
@Suite(.sharedServers, .timeLimit(.minutes(5))) struct LayoutTests {
  private let limit = TokenLimit(tokens: 1_000_000, interval: .seconds(3600))

  private func redis() throws -> RedisClient { try #require(SharedServers.redis7) }

  @Test func aBudgetIsThreeKeysOfOneSlotThatAllLeaveByThemselves() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "layout")
    try await subject.use("ann@example.com", limit, 10)
    _ = try await subject.hold("ann@example.com", limit, 5, holdFor: .seconds(100))
    let user = UserDigest("ann@example.com").text
    let keys = try await redis.keys("layout:")
    #expect(
      keys == ["ends", "holds", "used"].map { "layout:tokens:{\(user)}:3600000/60:\($0)" })
    for key in keys {
      let life = try #require(try await redis.ask("PTTL", key).integer)
      let longest: Int64 = key.hasSuffix("used") ? 3_720_000 : 660_000
      #expect((100_000...longest).contains(life), "\(key): \(life)")
    }
  }

  @Test func aUserTakesNoMoreRoomForMoreRequests() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "bounded")
    for _ in 0..<400 {
      try await subject.use("ann", limit, 3)
      try await subject.advance(by: .seconds(29))
    }
    let keys = BudgetKeys(prefix: "bounded:", user: UserDigest("ann"), limit: limit).all
    let parts = try #require(try await redis.ask("HLEN", keys[0]).integer)
    // Beside the parts their sum, the first and the last.
    #expect((60...62).contains(parts - 3))
    // Nothing but the sum of all holds, which is 0, and their generation.
    #expect(try await redis.ask("HGETALL", keys[1])["held"]?.integer == 0)
    #expect(try await redis.ask("HLEN", keys[1]).integer == 2)
    #expect(try await redis.ask("EXISTS", keys[2]).integer == 0)
  }

  @Test func whatAServerLostIsCountedWhenItIsSettled() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "lost")
    let first = try await subject.hold("ann", limit, 500)
    let second = try await subject.hold("ann", limit, 500)
    for key in BudgetKeys(prefix: "lost:", user: UserDigest("ann"), limit: limit).all {
      try await redis.ask("DEL", key)
    }
    #expect(try await subject.settle(first, 100).standing.used == 100)
    #expect(try await subject.settle(second, 200).standing.used == 300)
    #expect(try await subject.admit("ann", limit, 1).standing.held == 1)
  }

  @Test func whatAServerLostIsCountedThoughOthersWereAdmittedSince() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "reborn")
    let lost = try await subject.hold("ann", limit, 500)
    for key in BudgetKeys(prefix: "reborn:", user: UserDigest("ann"), limit: limit).all {
      try await redis.ask("DEL", key)
    }
    let next = try await subject.hold("ann", limit, 40)
    let standing = try await subject.settle(lost, 500).standing
    #expect(standing.used == 500)
    #expect(standing.held == 40)
    // Of those whom it has not lost, a repetition is still known.
    for _ in 0..<2 { #expect(try await subject.settle(next, 30).standing.used == 530) }
  }

  @Test(arguments: 0..<3)
  func aPartThatIsGoneDoesNotHoldForEver(place: Int) async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "part-\(place)")
    let reservation = try await subject.hold("ann", limit, 600_000)
    // Of somebody who dies.
    _ = try await subject.hold("ann", limit, 1000)
    try await subject.use("ann", limit, 100)
    let keys = BudgetKeys(prefix: "part-\(place):", user: UserDigest("ann"), limit: limit).all
    try await redis.ask("DEL", keys[place])
    _ = try await subject.settle(reservation, 50)
    try await subject.advance(by: .seconds(600))
    let standing = try await subject.admit("ann", limit, 1).standing
    #expect(standing.held == 1)
    #expect(standing.used <= 150)
  }

  @Test func aServerWhoseClockWasSetBackCountsFromNow() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "back")
    try await subject.use("ann", limit, 100)
    try await subject.advance(by: .seconds(3000))
    try await subject.use("ann", limit, 200)
    try await subject.advance(by: .seconds(-3000))
    let standing = try await subject.admit("ann", limit, 1).standing
    #expect(standing.used == 300)
    #expect(standing.untilReset <= limit.interval + limit.granularity)
    try await subject.advance(by: standing.untilReset)
    #expect(try await subject.admit("ann", limit, 1).standing.used == 0)
  }

  @Test func manyHoldsThatEndAtOnceAreAllLetGo() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "many")
    try await withThrowingTaskGroup(of: Void.self) { group in
      for _ in 0..<2500 {
        group.addTask {
          _ = try await subject.hold("ann", self.limit, 7, holdFor: .seconds(60))
        }
      }
      try await group.waitForAll()
    }
    #expect(try await subject.admit("ann", limit, 2_000_000).standing.held == 2500 * 7)
    try await subject.advance(by: .seconds(60))
    let standing = try await subject.admit("ann", limit, 2_000_000).standing
    #expect(standing.held == 0)
    #expect(standing.used == 0)
  }

  @Test func largeNumbersAreExact() async throws {
    let redis = try redis()
    let subject = try await Subject(redis: redis, name: "large")
    let limit = TokenLimit(tokens: .max, interval: .seconds(3600))
    let most = Tokens.maximumPerRequest
    for count in 1...3 {
      let standing = try await subject.use("ann", limit, most - 1).standing
      #expect(standing.used == count * (most - 1))
      #expect(standing.remaining == limit.tokens - count * (most - 1))
    }
  }
}
