import Coordination
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

/// The failure of one server out of three changes no decision.
@Suite(.serialized) struct OneServerFaultTests {
  /// A decision by a quorum does not wait for the third server, whose timeout is an hour.
  @Test(arguments: zip(Fault.allCases, 0..<3))
  func aQuorumDecidesWithoutTheThirdServer(fault: Fault, node: Int) async throws {
    let settings = RedisServer.Settings(appendOnly: true)
    try await withCluster(3, settings: settings) { cluster in
      let store = cluster.store
      let free = NamespacedKey(namespace: "team", key: "free")
      let held = NamespacedKey(namespace: "team", key: "held")
      let before = try await store.take(held, as: .pod("a", uid: "u1"))
      try await cluster.replicate(before, held)
      try await cluster.with(fault, at: node) {
        try await withDeadline(.seconds(60), "all decisions are made") {
          let grant = try await store.take(free, as: .pod("b", uid: "u2"))
          let taken = try await store.acquire(
            held, as: .pod("c"), ttl: .seconds(90), deadline: later)
          #expect(taken.owner?.record.token == before.token)
          let mine = try await store.acquire(
            free, as: .pod("c"), ttl: .seconds(90), deadline: later)
          #expect(mine.owner?.record.token == grant.token)
          try await store.check(deadline: later)
        }
      }
    }
  }

  /// A call that waits for all servers waits no longer than the node timeout.
  @Test(arguments: zip(Fault.allCases, 0..<3))
  func theHolderKeepsAndReleasesItsLock(fault: Fault, node: Int) async throws {
    let settings = RedisServer.Settings(appendOnly: true)
    // Only the node timeout detects a paused server. The calls wait for it concurrently.
    let shortTimeout: RedlockStore.Configuration =
      fault == .paused ? .nodeTimeout(.seconds(5)) : .withoutTimeout
    try await withCluster(3, stores: [.withoutTimeout, shortTimeout], settings: settings) {
      cluster in
      let store = cluster.stores[1]
      let key = NamespacedKey(namespace: "team", key: "held")
      let holder = Holder.pod("a", uid: "u1")
      let grant = try await cluster.store.take(key, as: holder)
      try await cluster.replicate(grant, key)
      try await cluster.with(fault, at: node) {
        async let found = store.renew(key, grant.token, as: holder)
        async let kept = store.renew(key, grant.token, as: holder, knowing: grant.fencingToken)
        async let copy = store.renew(key, grant.token, as: .pod("a", uid: "u2"))
        async let inspected = store.inspect(key, deadline: later)
        async let listed = store.keys(deadline: later)
        for next in try await [found, kept] {
          #expect(next.grant?.fencingToken == grant.fencingToken)
        }
        let (refused, snapshot, keys) = try await (copy, inspected, listed)
        #expect(refused.owner?.record.holder == holder)
        #expect(snapshot.owner?.record.token == grant.token)
        #expect(keys == [key])
        #expect(try await store.release(key, token: grant.token, podUID: "u1", deadline: later))
        let next = try await store.take(key, as: .pod("b", uid: "u3"))
        #expect(next.fencingToken > grant.fencingToken)
      }
    }
  }

  @Test func anEmptyServerAdmitsNoContenderAndTheLockIsRestored() async throws {
    try await withCluster(3, stores: [.withoutTimeout, .withoutTimeout]) { cluster in
      let key = NamespacedKey(namespace: "team", key: "restored")
      let holder = Holder.pod("a", uid: "u1")
      let grant = try await cluster.store.take(key, as: holder)
      try await cluster.replicate(grant, key)
      for node in 0..<3 {
        try await cluster.servers[node].restart(empty: true)
        try await cluster.waitUntilConnected()
        #expect(try await cluster.values(of: key)[node] == nil)
        for contender in 0..<5 {
          let result = try await cluster.stores[1].acquire(
            key, as: .pod("b-\(contender)"), ttl: .seconds(90), deadline: later)
          #expect(result.owner?.record.token == grant.token)
        }
        // The contender's vote on that server may arrive late, and is then released.
        #expect(await cluster.stores[1].reachesAllServers())
        try await waitUntil("the empty server is free again") {
          try await cluster.values(of: key)[node] == nil
        }
        let next = try await cluster.store.renew(
          key, grant.token, as: holder, knowing: grant.fencingToken)
        #expect(next.grant?.fencingToken == grant.fencingToken)
        let text = LockRecord(token: grant.token, holder: holder).text
        #expect(try await cluster.values(of: key) == [text, text, text])
        #expect(
          try await cluster.counters(of: key).allSatisfy { $0 >= Int64(grant.fencingToken) })
      }
    }
  }

  @Test func aLockThatAQuorumLostIsNotRestored() async throws {
    try await withCluster(3) { cluster in
      let key = NamespacedKey(namespace: "team", key: "forgotten")
      let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
      try await cluster.replicate(grant, key)
      for redis in cluster.direct[..<2] { try await redis.command("DEL", key.description) }
      let next = try await cluster.store.renew(
        key, grant.token, as: .pod("a", uid: "u1"), knowing: grant.fencingToken)
      #expect(next.isNotHeld && next.owner == nil)
      let values = try await cluster.values(of: key)
      #expect(values[0] == nil && values[1] == nil)
    }
  }
}
