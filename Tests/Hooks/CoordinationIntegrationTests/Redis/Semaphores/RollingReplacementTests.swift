import Coordination
import PodContract
import Redis
import Testing

/// This implementation and another one share the same keys.
@Suite(.sharedSemaphoreServers) struct RollingReplacementTests {
  private func other(
    _ name: String, skew: Int = 0
  ) throws -> (other: OtherImplementation, store: RedisSemaphoreStore, key: NamespacedKey) {
    let queue = try #require(SharedSemaphoreServers.redis)
    let key = NamespacedKey(namespace: "rolling", key: name)
    return (OtherImplementation(queue: queue, key: key, skew: skew), queue.store, key)
  }

  @Test func permitsOfTheOtherImplementationAreRespected() async throws {
    let (other, store, key) = try other("held")
    try await other.reconcile(3)
    let value = try #require(try await other.take())
    #expect(try await store.reconcile(key, 3).numbers == [3, 2, 1])
    let oldest = try #require(try await store.counts(key).oldest)
    #expect(oldest.token == Token(value) && oldest.holder == nil)
    #expect(try await store.permits(key).map(\.token.text) == [value])
    #expect(try await store.acquire(key, 3) != nil)
    #expect(try await store.acquire(key, 3) != nil)
    #expect(try await store.acquire(key, 3) == nil)
    #expect(try await store.reconcile(key, 3).numbers == [3, 0, 3])
    try await other.heartbeat(value)
    try await other.release(value)
    #expect(try await store.reconcile(key, 3).numbers == [3, 1, 2])
    let token = try #require(try await store.acquire(key, 3))
    #expect(token.text != value)
  }

  @Test func staleHoldersOfTheOtherImplementationAreReclaimed() async throws {
    let (other, store, key) = try other("dead")
    try await other.reconcile(2)
    let value = try #require(try await other.take())
    try await other.queue.age(key, by: .seconds(60))
    #expect(try await store.reconcile(key, 2).numbers == [2, 1, 1])
    try await other.queue.age(key, by: .seconds(62))
    #expect(try await store.counts(key).stale == 1)
    #expect(try await store.reconcile(key, 2).numbers == [2, 2, 0])
    // The holder was alive, and is counted again.
    try await other.heartbeat(value)
    #expect(try await store.reconcile(key, 2).numbers == [2, 1, 1])
  }

  @Test func theOtherImplementationCanReadThePermits() async throws {
    let (other, store, key) = try other("readable")
    let mine = try await store.permit(key, of: 3, as: .pod("a", uid: "u1"))
    try await other.reconcile(3)
    let values = [try await other.take(), try await other.take(), try await other.take()]
    #expect(values.map { $0 != nil } == [true, true, false])
    #expect(try await store.reconcile(key, 3).numbers == [3, 0, 3])
    #expect(try await store.renew(key, mine, as: .pod("a", uid: "u1")) == .alive)
    #expect(try await store.release(key, mine, "u1"))
    #expect(try await other.take() != nil)
    #expect(try await other.take() == nil)
    for value in values { if let value { try await other.release(value) } }
    #expect(try await store.reconcile(key, 3).numbers == [3, 2, 1])
  }

  /// The other implementation puts the token into the queue, where it must grant nothing.
  @Test func aTokenReclaimedByTheOtherImplementationIsInvalid() async throws {
    let (other, store, key) = try other("reclaims-us")
    let token = try await store.permit(key, of: 1, as: .pod("a", uid: "u1"))
    try await other.queue.age(key, by: .seconds(121))
    try await other.reconcile(1)
    #expect(try await other.queue.placeholders(key) == [token.text])
    #expect(try await store.reconcile(key, 1).numbers == [1, 1, 0])
    #expect(try await other.queue.direct.command("EXISTS", "holder/\(key)").integer == 0)
    let next = try #require(try await store.acquire(key, 1, as: .pod("b", uid: "u2")))
    #expect(next != token)
    #expect(
      try await store.renew(key, token, as: .pod("a", uid: "u1")) == .lost(overLength: .zero))
    #expect(try await !store.release(key, token, "u1"))
    #expect(try await store.isInFlight(key, next))
  }

  @Test func aSidecarCanBindAPermitOfTheOtherImplementation() async throws {
    let (other, store, key) = try other("taken-over")
    try await other.reconcile(1)
    let value = Token(try #require(try await other.take()))
    #expect(try await store.renew(key, value, as: .pod("a", uid: "u1")) == .alive)
    #expect(try await store.renew(key, value, as: .pod("b", uid: "u2")).isLost)
    #expect(try await store.counts(key).oldest?.holder?.pod == "a")
    try await other.heartbeat(value.text)
    #expect(try await store.counts(key).oldest?.holder?.pod == "a")
    #expect(try await store.release(key, value, "u1"))
    #expect(try await other.queue.placeholders(key).count == 1)
  }

  @Test func aFastClientClockDoesNotProlongAPermit() async throws {
    let (other, store, key) = try other("ahead", skew: 3600)
    try await other.reconcile(1)
    let value = try #require(try await other.take())
    #expect(try await store.reconcile(key, 1).numbers == [1, 0, 1])
    let score = try #require(try await other.queue.heartbeats(key)[value])
    #expect(score <= (try await other.queue.serverTime()))
    try await other.queue.age(key, by: .seconds(60))
    try await other.heartbeat(value)
    #expect(try await store.reconcile(key, 1).numbers == [1, 0, 1])
    try await other.queue.age(key, by: .seconds(121))
    #expect(try await store.reconcile(key, 1).numbers == [1, 1, 0])
  }

  /// Its heartbeats look an hour old. That must not admit holders beyond the length.
  @Test func aClientWithASlowClockIsReclaimedAndCountedAgain() async throws {
    let (other, store, key) = try other("behind", skew: -3600)
    try await other.reconcile(2, staleAfter: 7200)
    let value = try #require(try await other.take())
    let mine = try await store.permit(key, of: 2, as: .pod("a", uid: "u1"))
    #expect(try await store.counts(key).numbers == [2, 1, 1])
    try await other.heartbeat(value)
    #expect(try await store.acquire(key, 2) == nil)
    #expect(try await store.renew(key, mine, as: .pod("a", uid: "u1")) == .alive)
    #expect(try await store.reconcile(key, 2).numbers == [2, 1, 1])
  }

  /// This store uses the server's clock, and corrects a score that lies in the future.
  @Test func aHeartbeatInTheFutureIsReset() async throws {
    let (other, store, key) = try other("future")
    let holder = Holder.pod("a", uid: "u1")
    let token = try await store.permit(key, of: 1, as: holder)
    try await other.queue.age(key, by: .seconds(-3600))
    #expect(try await store.renew(key, token, as: holder) == .alive)
    #expect(try await store.counts(key).oldest?.renewalAge == .zero)
    #expect(try await store.reconcile(key, 1).numbers == [1, 0, 1])
    try await other.queue.age(key, by: .seconds(121))
    #expect(try await store.reconcile(key, 1).numbers == [1, 1, 0])
  }

  @Test func permitsWithEqualHeartbeatsAreAllListed() async throws {
    let (other, store, key) = try other("ties")
    try await other.queue.direct.command(
      "EVAL",
      """
      for index = 1, 3300 do
        redis.call('ZADD', KEYS[1], index < 2400 and 1700000000 or 1700000001, 'permit-' .. index)
      end
      """, "1", "heartbeat/\(key)")
    let permits = try await store.permits(key)
    #expect(permits.count == 3300)
    #expect(Set(permits.map(\.token)).count == 3300)
  }
}
