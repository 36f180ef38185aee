import PodContract
import Redis
import Testing

@testable import Coordination

/// Tests the Lua scripts on a single server.
@Suite(.sharedServers) struct ScriptTests {
  private let holder = Holder.pod("a", uid: "u1")

  private struct Subject {
    let node: RedlockNode
    let redis: RedisClient
    let key: NamespacedKey
    let keys: RedlockKeys
    let timeout = Duration.seconds(120)
  }

  private func subject(_ name: String) throws -> Subject {
    let cluster = try #require(SharedServers.one)
    let key = NamespacedKey(namespace: "script", key: name)
    return Subject(
      node: cluster.store.nodes[0], redis: cluster.direct[0], key: key,
      keys: cluster.store.keys(of: key))
  }

  @Test func onlyAGrantIncrementsTheCounter() async throws {
    let subject = try subject("acquire")
    for counter in 1...3 as ClosedRange<UInt64> {
      let record = LockRecord(token: .random(), holder: holder)
      guard
        case .ours(counter) = try await subject.node.acquire(
          subject.keys, record: record, ttl: .seconds(90), waiter: nil, uptime: nil,
          timeout: subject.timeout)
      else { return #expect(Bool(false), "not granted as number \(counter)") }
      guard
        case .others(let owner) = try await subject.node.acquire(
          subject.keys, record: LockRecord(token: .random(), holder: holder), ttl: .seconds(90),
          waiter: nil, uptime: nil, timeout: subject.timeout)
      else { return #expect(Bool(false), "granted twice") }
      #expect(owner.record == record)
      #expect(
        try await subject.node.release(
          subject.keys, token: record.token, podUID: "u1", wakesWaiter: true,
          timeout: subject.timeout))
    }
  }

  @Test func raisingNeverLowersAndNeedsTheLock() async throws {
    let subject = try subject("raise")
    let token = Token.random()
    func raiseCounter(_ token: Token, _ counter: UInt64) async throws -> UInt64? {
      try await subject.node.raiseCounter(
        subject.keys, token: token, to: counter, ttl: .seconds(90), timeout: subject.timeout)
    }
    #expect(try await raiseCounter(token, 5) == nil)
    #expect(try await subject.redis.command("EXISTS", subject.keys.fencingCounter).integer == 0)
    _ = try await subject.node.acquire(
      subject.keys, record: LockRecord(token: token, holder: holder), ttl: .seconds(90),
      waiter: nil, uptime: nil, timeout: subject.timeout)
    #expect(try await raiseCounter(token, 5) == 5)
    #expect(try await raiseCounter(token, 5) == 5)
    #expect(try await raiseCounter(token, 3) == 5)
    #expect(try await raiseCounter(.random(), 9) == nil)
    #expect(try await raiseCounter(token, 1 << 53) == 1 << 53)
    let remainingTTL = try await subject.redis.command("PTTL", subject.keys.fencingCounter).integer
    #expect(try #require(remainingTTL) > 29 * 24 * 3_600_000)
  }

  @Test func restoringNeverReplacesALockNorLowersACounter() async throws {
    let subject = try subject("restore")
    let record = LockRecord(token: .random(), holder: holder)
    func restore(_ counter: UInt64, replacing stale: String? = nil) async throws -> Bool {
      try await subject.node.restore(
        subject.keys, record: record, counter: counter,
        replacing: stale.map(Token.init), ttl: .seconds(90), timeout: subject.timeout)
    }
    try await subject.redis.command("SET", subject.keys.fencingCounter, "20")
    #expect(try await restore(7))
    func snapshot() async throws -> RedlockNode.Snapshot {
      try await subject.node.inspect(subject.keys, timeout: subject.timeout)
    }
    #expect(try await snapshot().owner?.record == record)
    #expect(try await snapshot().counter == 20)

    try await subject.redis.command("SET", subject.keys.lock, "other")
    for stale in [nil, "", "othe", "other2", "stale"] {
      #expect(try await !restore(50, replacing: stale))
      #expect(try await snapshot().owner?.record.token.text == "other")
      #expect(try await snapshot().counter == 20)
    }

    try await subject.redis.command("DEL", subject.keys.lock)
    #expect(try await restore(50, replacing: "other"))
    #expect(try await snapshot().owner?.record == record)
    #expect(try await snapshot().counter == 50)

    // Only the token is compared, and not the stale lock's holder.
    try await subject.redis.command("SET", subject.keys.lock, "other u9 {}")
    #expect(try await restore(50, replacing: "other"))
    #expect(try await snapshot().owner?.record == record)
  }

  @Test func scriptsAreReloadedAfterAFlush() async throws {
    let subject = try subject("flushed")
    for _ in 0..<3 {
      try await subject.redis.command("SCRIPT", "FLUSH")
      let token = Token.random()
      _ = try await subject.node.acquire(
        subject.keys, record: LockRecord(token: token, holder: holder), ttl: .seconds(90),
        waiter: nil, uptime: nil, timeout: subject.timeout)
      #expect(
        try await subject.node.release(
          subject.keys, token: token, podUID: "u1", wakesWaiter: true, timeout: subject.timeout))
    }
  }

  @Test func theLockTTLIsRoundedUp() async throws {
    let subject = try subject("rounded")
    let record = LockRecord(token: .random(), holder: holder)
    _ = try await subject.node.acquire(
      subject.keys, record: record, ttl: .nanoseconds(1), waiter: nil, uptime: nil,
      timeout: subject.timeout)
    // 0 ms would have been an error.
    #expect(try await subject.redis.command("GET", subject.keys.fencingCounter).integer == 1)
  }
}
