import Coordination
import Core
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

/// Without a quorum, calls fail by their deadline and leave nothing locked.
@Suite(.timeLimit(.minutes(5))) struct NoQuorumTests {
  private let key = NamespacedKey(namespace: "team", key: "undecided")

  /// A call to a store, and the key that its error has to name.
  private struct Call: Sendable {
    let key: NamespacedKey?
    let run: @Sendable () async throws -> Void
  }

  @Test(arguments: [Fault.killed, .paused])
  func theErrorNamesBothFailedServers(fault: Fault) async throws {
    let settings = RedisServer.Settings(appendOnly: true)
    // Only the node timeout detects a paused server. The calls wait for it concurrently.
    let shortTimeout: RedlockStore.Configuration =
      fault == .paused ? .nodeTimeout(.seconds(5)) : .withoutTimeout
    try await withCluster(3, stores: [.withoutTimeout, shortTimeout], settings: settings) {
      cluster in
      let key = key
      let store = cluster.stores[1]
      let holder = Holder.pod("a", uid: "u1")
      let held = NamespacedKey(namespace: "team", key: "held")
      let grant = try await cluster.store.take(held, as: holder)
      let down = Set(cluster.servers[..<2].map(\.address))
      let ttl = Duration.seconds(300)
      let deadline = time.now + .seconds(3600)
      let calls = [
        Call(key: key) {
          _ = try await store.acquire(key, as: .pod("b"), ttl: ttl, deadline: deadline)
        },
        Call(key: held) {
          _ = try await store.acquire(held, as: .pod("b"), ttl: ttl, deadline: deadline)
        },
        Call(key: held) {
          // A renewal waits for paused servers until its deadline.
          _ = try await store.renew(
            held, .init(token: grant.token), as: holder, ttl: ttl, deadline: time.now + .seconds(8))
        },
        Call(key: held) { _ = try await store.inspect(held, deadline: deadline) },
        Call(key: nil) { _ = try await store.keys(deadline: deadline) },
        Call(key: nil) { try await store.check(deadline: deadline) },
      ]
      try await cluster.with(fault, at: 0) {
        try await cluster.with(fault, at: 1) {
          try await withThrowingDiscardingTaskGroup { group in
            for call in calls {
              group.addTask {
                let error = try await storeError { try await call.run() }
                #expect(error.kind == .noQuorum)
                #expect(error.key == call.key)
                #expect(error.quorum == 2 && error.memberCount == 3)
                #expect(Set(error.failures.map(\.address)) == down)
                #expect(down.allSatisfy { error.description.contains($0) })
              }
            }
          }
        }
      }
      try await cluster.waitUntilNothingIsLeft(of: key)
      try await cluster.waitUntilConnected()
      #expect(try await cluster.store.isHeld(held, by: grant.token))
      _ = try await cluster.store.take(key)
    }
  }

  @Test(arguments: [1, 3])
  func aRenewalWaitsForSlowServersThatDecideIt(servers: Int) async throws {
    let stores: [RedlockStore.Configuration] = [.withoutTimeout, .nodeTimeout(.milliseconds(50))]
    try await withCluster(servers, stores: stores) { cluster in
      let holder = Holder.pod("a", uid: "u1")
      let grant = try await cluster.store.take(key, as: holder)
      try await cluster.replicate(grant, key)
      for redis in cluster.direct { try await redis.command("CLIENT", "PAUSE", "1000", "ALL") }
      let next = try await cluster.stores[1].renew(
        key, grant.token, as: holder, knowing: grant.fencingToken)
      #expect(next.grant?.fencingToken == grant.fencingToken)
    }
  }

  @Test func aLockWhoseMajorityIsOutOfSightIsNotReportedAsFree() async throws {
    try await withCluster(3) { cluster in
      let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
      try await cluster.replicate(grant, key)
      try await cluster.direct[2].command("DEL", key.description)
      try await cluster.servers[0].kill()
      let error = try await storeError { try await cluster.store.inspect(key, deadline: later) }
      #expect(error.kind == .ownerUnknown)
      #expect(error.description.contains(cluster.servers[0].address))
      try await cluster.direct[1].command("DEL", key.description)
      #expect(try await cluster.store.inspect(key, deadline: later).owner == nil)
    }
  }

  @Test func aWaiterThatOnlyOneServerKnowsIsReported() async throws {
    try await withCluster(3) { cluster in
      let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
      try await cluster.replicate(grant, key)
      // A place in the queue expires within seconds unless its waiter asks again.
      try await waitUntil("both waiters are reported") {
        for (server, name) in zip(cluster.servers, ["b", "c"]) {
          try await withStores(on: [server]) {
            _ = try await $0.store.acquire(
              key, as: .pod(name, uid: name), ttl: .seconds(300), waiter: Waiter(id: name),
              deadline: later)
          }
        }
        let waiters = try await cluster.store.inspect(key, deadline: later).waiters
        return waiters.map(\.pod).sorted() == ["b", "c"]
      }
    }
  }

  @Test(arguments: [1, 3])
  func theDeadlineEndsACallToHungServers(servers: Int) async throws {
    let clock = ManualTime(.stopped)
    try await withCluster(servers, clock: clock) { cluster in
      for server in cluster.servers { try await server.pause() }
      // The node timeout is an hour, so only the deadline can end the call.
      let error = try await storeError {
        try await cluster.store.acquire(
          key, as: .pod("a"), ttl: .seconds(300), deadline: clock.now + .seconds(1))
      }
      #expect(error.kind == .noQuorum)
      #expect(!error.failures.isEmpty)
      for server in cluster.servers { server.resume() }
      // Every server runs what was sent, the release last.
      for redis in cluster.direct {
        try await waitUntil("the server granted and released") {
          let wasTaken = try await redis.command("GET", "_fence/\(key)").integer == 1
          let isFree = try await redis.command("EXISTS", key.description).integer == 0
          return wasTaken && isFree
        }
      }
      #expect(try await cluster.store.take(key).fencingToken == 2)
    }
  }

  @Test func aDeadlineThatHasPassedIsAnErrorAtOnce() async throws {
    try await withCluster(3) { cluster in
      let error = try await storeError {
        try await cluster.store.acquire(
          key, as: .pod("a"), ttl: .seconds(300), deadline: time.now - .seconds(1))
      }
      #expect(error.kind == .noQuorum)
      try await cluster.waitUntilNothingIsLeft(of: key)
    }
  }

  @Test func aLockThatExpiresDuringAcquisitionIsNotGranted() async throws {
    try await withCluster(1) { cluster in
      let error = try await storeError {
        try await cluster.store.acquire(
          key, as: .pod("a"), ttl: .milliseconds(2), deadline: later)
      }
      #expect(error.kind == .noQuorum)
    }
  }
}
