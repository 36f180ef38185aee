import Core
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

@testable import Coordination

@Suite(.timeLimit(.minutes(5))) struct EtcdLeaseTests {
  private let key = NamespacedKey(namespace: "team", key: "leased")

  /// etcd raises a TTL that is shorter than an election. The granted TTL decides both validity and
  /// expiry.
  @Test func theGrantedTTLDeterminesValidity() async throws {
    let settings = EtcdServer.Settings(heartbeatMilliseconds: 400)
    try await withEtcdStore(1, settings: settings) { _, store in
      let start = time.now
      let grant = try await store.take(key, as: .pod("a", uid: "u1"), ttl: .seconds(1))
      #expect(grant.validUntil > start + .seconds(2))
      let next = try await store.renew(
        key, grant.token, as: .pod("a", uid: "u1"), ttl: .seconds(1))
      let extended = try #require(next.grant)
      #expect(extended.validUntil > grant.validUntil)
      try await time.sleep(until: extended.validUntil - .milliseconds(300))
      try await waitUntil("the lock expires") { try await store.isFree(key) }
      #expect(time.now >= extended.validUntil)
      #expect(try await store.renew(key, grant.token, as: .pod("a", uid: "u1")).isNotHeld)
    }
  }

  @Test func claimsShareALeaseButNeverForTheSameKey() async throws {
    try await withEtcdStore(1, clock: ManualTime(.stopped)) { servers, store in
      var tokens: Set<Token> = []
      for _ in 0..<10 {
        let claim = try await store.take(key)
        #expect(tokens.insert(claim.token).inserted)
        #expect(try await store.release(key, token: claim.token, podUID: nil, deadline: later))
      }
      try await withThrowingTaskGroup(of: Void.self) { group in
        for number in 0..<40 {
          group.addTask { _ = try await store.take(.init(namespace: "team", key: "\(number)")) }
        }
        try await group.waitForAll()
      }
      let leases = try await servers[0].etcdctl("lease", "list").count
      #expect(leases < 20)
      // Releasing one claim does not affect the others.
      let two = NamespacedKey(namespace: "team", key: "1")
      let claim = try await store.take(.init(namespace: "team", key: "more"))
      _ = try await store.renew(
        .init(namespace: "team", key: "more"), claim.token, as: .pod("a", uid: "u1"))
      #expect(
        try await store.release(
          .init(namespace: "team", key: "more"), token: claim.token, podUID: "u1", deadline: later))
      #expect(try await !store.isFree(two))
    }
  }

  @Test func aShorterTTLGetsANewLease() async throws {
    try await withEtcdStore(1) { servers, store in
      let grant = try await store.take(key, as: .pod("a", uid: "u1"), ttl: .seconds(300))
      let short = try await store.renew(
        key, grant.token, as: .pod("a", uid: "u1"), ttl: .seconds(100))
      #expect(try #require(short.grant).validUntil < time.now + .seconds(101))
      #expect(short.grant?.fencingToken == grant.fencingToken)
      let owner = try await store.inspect(key, deadline: later).owner
      #expect(try #require(owner?.timeLeft) <= .seconds(100))
      // The list has a heading, the new lease, and that of the last holders.
      try await waitUntil("the old lease is gone") {
        try await servers[0].etcdctl("lease", "list").count == 3
      }
      // Another process, such as a restarted sidecar, resumes the lock.
      try await withEtcdStore(on: servers) { other in
        let next = try await other.renew(
          key, grant.token, as: .pod("a", uid: "u1"), ttl: .seconds(100))
        #expect(next.grant?.fencingToken == grant.fencingToken)
      }
    }
  }

  @Test func aDeletedLockIsNotExtended() async throws {
    try await withEtcdStore(1) { servers, store in
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      _ = try await store.renew(key, grant.token, as: .pod("a", uid: "u1"))
      try await servers[0].etcdctl("del", grant.token.text)
      let late = try await store.renew(key, grant.token, as: .pod("a", uid: "u1"))
      #expect(late.isNotHeld && late.owner == nil)
      try await waitUntil("only the last holder is left") {
        try await servers[0].etcdctl("get", "--prefix", "")
          == ["_line/team/leased", grant.token.publicID]
      }
    }
  }

  /// An attempt whose response was lost neither blocks other clients nor succeeds later.
  @Test func anAbandonedAttemptIsVoided() async throws {
    try await withEtcdStore(1) { servers, store in
      let first = try await store.take(key)
      #expect(try await store.release(key, token: first.token, podUID: nil, deadline: later))
      try await servers[0].pause()
      let error = try await storeError {
        try await store.acquire(
          key, as: .pod("b"), ttl: .seconds(300), deadline: time.now + .milliseconds(300))
      }
      #expect(error.kind == .noQuorum)
      try servers[0].resume()
      try await waitUntil("the lock is granted") {
        try await store.acquire(key, as: .pod("c"), ttl: .seconds(300), deadline: later)
          .grant != nil
      }
    }
  }

  @Test func aVoidedAttemptCannotSucceedLater() async throws {
    try await withEtcdStore(1) { servers, store in
      let attempt = EtcdLockAttempt(
        keys: EtcdLockKeys(prefix: "", key: key),
        lease: try await store.etcd.grantLease(ttl: .seconds(300), deadline: later),
        hasOwnLease: false, nonce: .random(), holder: .pod("ghost"), queueEntry: nil)
      try await attempt.void(in: store.etcd, deadline: later)
      #expect(try await !store.etcd.transact(attempt.transaction(recording: []), later).succeeded)
      #expect(try await store.isFree(key))
    }
  }
}
