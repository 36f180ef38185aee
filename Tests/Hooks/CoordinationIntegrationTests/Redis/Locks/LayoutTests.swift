import Coordination
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

/// The Redis layout, which existing installations and other implementations share.
@Suite(.sharedServers) struct LayoutTests {
  private func singleServerCluster() throws -> Cluster { try #require(SharedServers.one) }

  @Test func aLockHasATTLAndALongerLivedCounter() async throws {
    let cluster = try singleServerCluster()
    let key = NamespacedKey(namespace: "team", key: "layout")
    let grant = try await cluster.store.take(
      key, as: .pod("a", uid: "u1"), ttl: .seconds(1000))
    let redis = cluster.direct[0]
    let value = try await redis.command("GET", "team/layout").string
    #expect(value == LockRecord(token: grant.token, holder: .pod("a", uid: "u1")).text)
    let lockTTL = try await redis.command("PTTL", "team/layout").integer
    #expect((800_000...1_000_000).contains(try #require(lockTTL)))
    let month: Int64 = 30 * 24 * 3_600_000
    #expect(try await redis.command("GET", "_fence/team/layout").integer == 1)
    let counterTTL = try await redis.command("PTTL", "_fence/team/layout").integer
    #expect((month - 200_000...month + 1_000_000).contains(try #require(counterTTL)))
  }

  /// One step of `SCAN` covers about 1,000 keys.
  @Test func locksAreListedAcrossScanSteps() async throws {
    let cluster = try singleServerCluster()
    try await cluster.direct[0].command(
      "EVAL", "for number = 1, 2500 do redis.call('SET', 'scanned/' .. number, 'token') end", "0")
    let keys = try await cluster.store.keys(deadline: later)
    #expect(keys.count(where: { $0.namespace == "scanned" }) == 2500)
  }

  @Test func aBareTokenOfAnotherImplementationIsALock() async throws {
    let cluster = try singleServerCluster()
    let store = cluster.store
    let key = NamespacedKey(namespace: "team", key: "legacy")
    try await cluster.direct[0].command("SET", "team/legacy", "bare-token")
    let taken = try await store.acquire(key, as: .pod("a"), ttl: .seconds(9), deadline: later)
    #expect(taken.owner?.record == LockRecord(token: Token("bare-token"), holder: nil))
    #expect(taken.owner?.timeLeft == nil)
    #expect(try await store.renew(key, Token("bare"), as: .pod("a")).isNotHeld)
    let bound = try await store.renew(key, Token("bare-token"), as: .pod("a", uid: "u1"))
    #expect(bound.grant?.fencingToken == 0)
    #expect(
      try await store.release(
        key, token: Token("bare-token"), podUID: "u1", deadline: later))
    #expect(try await store.take(key).fencingToken == 1)
  }

  @Test(arguments: ["", " ", "a b c", "-", "%S+", "\u{FFFF}", "\u{0}\u{1}", "{}"])
  func anyValueAtTheKeyIsAForeignLock(value: String) async throws {
    let cluster = try singleServerCluster()
    let key = NamespacedKey(namespace: "hostile", key: "value-\(value)")
    try await cluster.direct[0].command("SET", key.description, value)
    #expect(
      try await cluster.store.acquire(key, as: .pod("a"), ttl: .seconds(9), deadline: later)
        .owner != nil)
    #expect(try await !cluster.store.isFree(key))
    #expect(try await cluster.store.renew(key, .random(), as: .pod("a", uid: "u1")).isNotHeld)
    let token = Token("%S+")
    if value != token.text {
      #expect(try await !cluster.store.release(key, token: token, podUID: nil, deadline: later))
    }
    #expect(try await cluster.direct[0].command("GET", key.description).string == value)
  }

  @Test func invalidUTF8IsAForeignLock() async throws {
    let cluster = try singleServerCluster()
    let key = NamespacedKey(namespace: "hostile", key: "bytes")
    try await cluster.direct[0].command(
      "EVAL", "return redis.call('SET', KEYS[1], '\\255\\254\\0\\128 \\200')", "1",
      key.description)
    let taken = try await cluster.store.acquire(
      key, as: .pod("a"), ttl: .seconds(9), deadline: later)
    #expect(taken.owner != nil)
  }

  @Test func aNonNumericCounterDoesNotHideTheLock() async throws {
    let cluster = try singleServerCluster()
    let key = NamespacedKey(namespace: "hostile", key: "counter")
    let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
    try await cluster.direct[0].command("SET", "_fence/\(key)", "nonsense")
    #expect(try await cluster.store.isHeld(key, by: grant.token))
    let next = try await cluster.store.renew(
      key, grant.token, as: .pod("a", uid: "u1"), knowing: grant.fencingToken)
    #expect(next.grant?.fencingToken == grant.fencingToken)
    #expect(try await cluster.counters(of: key) == [Int64(grant.fencingToken)])
  }

  @Test func aKeyOfTheWrongTypeIsReportedAndNothingIsTaken() async throws {
    let cluster = try #require(SharedServers.three)
    let key = NamespacedKey(namespace: "team", key: "list")
    for redis in cluster.direct[..<2] { try await redis.command("LPUSH", key.description, "x") }
    let error = try await storeError {
      try await cluster.store.acquire(key, as: .pod("a"), ttl: .seconds(90), deadline: later)
    }
    #expect(error.kind == .noQuorum)
    #expect(
      Set(error.failures.map(\.address)) == Set(cluster.servers[..<2].map(\.address)))
    #expect(error.failures.allSatisfy { $0.reason.contains("WRONGTYPE") })
    try await waitUntil("the third server has nothing") {
      try await cluster.direct[2].command("EXISTS", key.description).integer == 0
    }
    // One such server of three does not matter.
    try await cluster.direct[0].command("DEL", key.description)
    let grant = try await cluster.store.take(key)
    #expect(try await cluster.store.isHeld(key, by: grant.token))
  }
}
