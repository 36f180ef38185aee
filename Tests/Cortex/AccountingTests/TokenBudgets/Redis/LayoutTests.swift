import Core
import LLMProtocols
import LocalServers
import Redis
import TestSupport
import Testing

@testable import Accounting

/// The keys and values that the store writes to Redis.
@Suite(.sharedServers, .timeLimit(.minutes(5))) struct LayoutTests {
  private let limit = TokenLimit(tokens: 1_000_000, interval: .seconds(3600))

  private func redis() throws -> RedisClient { try #require(SharedServers.redis7) }

  @Test func budgetUsesThreeExpiringKeysInOneSlot() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "layout")
    try await fixture.use("ann@example.com", limit, 10)
    _ = try await fixture.hold("ann@example.com", limit, 5, holdFor: .seconds(100))
    let user = SHA256Hash(of: "ann@example.com").text
    let keys = try await redis.keys("layout:")
    #expect(
      keys == ["ends", "holds", "used"].map { "layout:tokens:{\(user)}:3600000/60:\($0)" })
    for key in keys {
      let ttl = try #require(try await redis.command("PTTL", key).integer)
      let longest: Int64 = key.hasSuffix("used") ? 3_720_000 : 660_000
      #expect((100_000...longest).contains(ttl), "\(key): \(ttl)")
    }
  }

  @Test func memoryPerUserIsBounded() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "bounded")
    for _ in 0..<400 {
      try await fixture.use("ann", limit, 3)
      try await fixture.advance(by: .seconds(29))
    }
    let keys = BudgetKeys(prefix: "bounded:", user: SHA256Hash(of: "ann"), limit: limit).all
    let buckets = try #require(try await redis.command("HLEN", keys[0]).integer)
    // The hash also has the fields `used`, `first` and `last`.
    #expect((60...62).contains(buckets - 3))
    // Only the total of all holds, which is 0, remains.
    #expect(try await redis.command("HGETALL", keys[1])["held"]?.integer == 0)
    #expect(try await redis.command("HLEN", keys[1]).integer == 1)
    #expect(try await redis.command("EXISTS", keys[2]).integer == 0)
  }

  @Test func lostHoldIsChargedOnSettlement() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "lost")
    let first = try await fixture.hold("ann", limit, 500)
    let second = try await fixture.hold("ann", limit, 500)
    for key in BudgetKeys(prefix: "lost:", user: SHA256Hash(of: "ann"), limit: limit).all {
      try await redis.command("DEL", key)
    }
    #expect(try await fixture.settle(first, 100).used == 100)
    #expect(try await fixture.settle(second, 200).used == 300)
    #expect(try await fixture.admit("ann", limit, 1).status.held == 1)
  }

  @Test func lostHoldIsChargedAfterNewAdmissions() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "reborn")
    let lost = try await fixture.hold("ann", limit, 500)
    for key in BudgetKeys(prefix: "reborn:", user: SHA256Hash(of: "ann"), limit: limit).all {
      try await redis.command("DEL", key)
    }
    let next = try await fixture.hold("ann", limit, 40)
    let status = try await fixture.settle(lost, 500)
    #expect(status.used == 500)
    #expect(status.held == 40)
    #expect(try await fixture.settle(next, 30).used == 530)
  }

  @Test func receiptOutlivesTheHoldOnlyIfAReplyWasLost() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "receipt")
    var answered = try await fixture.hold("ann", limit, 500)
    var unanswered = try await fixture.hold("ann", limit, 500)
    answered.ledgerEntry = LedgerEntry(account: "ann", row: LedgerRow(model: "m"), time: 0)
    (unanswered.ledgerEntry, unanswered.isUnanswered) = (answered.ledgerEntry, true)
    _ = try await fixture.settle(answered, 100)
    for _ in 0..<3 {
      #expect(try await fixture.settle(unanswered, 20).used == 120)
      try await fixture.advance(by: .seconds(601))
    }
    let prefix = "receipt:{\(unanswered.account.text)}:receipt:"
    #expect(try await redis.keys(prefix) == [prefix + unanswered.id.text])
  }

  @Test(arguments: 0..<3)
  func deletedKeyLeaksNoHold(index: Int) async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "part-\(index)")
    let reservation = try await fixture.hold("ann", limit, 600_000)
    // This hold is never settled.
    _ = try await fixture.hold("ann", limit, 1000)
    try await fixture.use("ann", limit, 100)
    let keys = BudgetKeys(prefix: "part-\(index):", user: SHA256Hash(of: "ann"), limit: limit).all
    try await redis.command("DEL", keys[index])
    _ = try await fixture.settle(reservation, 50)
    try await fixture.advance(by: .seconds(600))
    let status = try await fixture.admit("ann", limit, 1).status
    #expect(status.held == 1)
    #expect(status.used <= 150)
  }

  @Test func handlesAClockGoingBackward() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "back")
    try await fixture.use("ann", limit, 100)
    try await fixture.advance(by: .seconds(3000))
    try await fixture.use("ann", limit, 200)
    try await fixture.advance(by: .seconds(-3000))
    let status = try await fixture.admit("ann", limit, 1).status
    #expect(status.used == 300)
    #expect(status.timeUntilReset <= limit.interval + limit.granularity)
    try await fixture.advance(by: status.timeUntilReset)
    #expect(try await fixture.admit("ann", limit, 1).status.used == 0)
  }

  @Test func releasesManyExpiredHolds() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "many")
    try await withThrowingTaskGroup(of: Void.self) { group in
      for _ in 0..<2500 {
        group.addTask {
          _ = try await fixture.hold("ann", self.limit, 7, holdFor: .seconds(60))
        }
      }
      try await group.waitForAll()
    }
    #expect(try await fixture.admit("ann", limit, 2_000_000).status.held == 2500 * 7)
    try await fixture.advance(by: .seconds(60))
    let status = try await fixture.admit("ann", limit, 2_000_000).status
    #expect(status.held == 0)
    #expect(status.used == 0)
  }

  @Test func holdsOfAnEarlierVersionExpire() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "earlier")
    let keys = BudgetKeys(prefix: "earlier:", user: SHA256Hash(of: "ann"), limit: limit).all
    try await redis.command("HSET", keys[1], "held", "70", "generation", "5", "id", "70 0")
    try await redis.command(
      "ZADD", keys[2], "\(fixture.time.now.inMilliseconds + 1)", "id")
    let reservation = try await fixture.hold("ann", limit, 5)
    #expect(try await redis.command("HGET", keys[1], reservation.id.text).string == "5 0")
    try await fixture.advance(by: .seconds(1))
    #expect(try await fixture.admit("ann", limit, 1).status.held == 6)
  }

  @Test func largeNumbersAreExact() async throws {
    let redis = try redis()
    let fixture = try await StoreFixture(redis: redis, name: "large")
    let limit = TokenLimit(tokens: .max, interval: .seconds(3600))
    let most = Tokens.maximumPerRequest
    for count in 1...3 {
      let status = try await fixture.use("ann", limit, most - 1)
      #expect(status.used == count * (most - 1))
      #expect(status.remaining == limit.tokens - count * (most - 1))
    }
  }
}
