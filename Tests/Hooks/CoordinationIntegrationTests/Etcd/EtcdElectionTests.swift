import EtcdClient
import LocalServers
import PodContract
import Synchronization
import Testing

@testable import Coordination

/// A stalled leader may resume and revoke leases that expired by its own clock, although its
/// successor renewed them. That is rare, so these tests revoke the leases themselves.
@Suite(.timeLimit(.minutes(5))) struct EtcdElectionTests {
  private let key = NamespacedKey(namespace: "team", key: "kept")
  private let holder = Holder.pod("a", uid: "u1")

  @Test func keysMoveToANewLeaseAfterAnElection() async throws {
    try await holdLock { server, renew in
      let first = try await lease(at: server)
      // Every restart begins a new Raft term.
      try await server.restart()
      #expect(try await renew())
      // This fails if the holder was faster.
      _ = try? await server.etcdctl("lease", "revoke", first)
      #expect(try await !server.etcdctl("lease", "list").contains { $0.hasSuffix(first) })
      #expect(try await renew())
    }
  }

  @Test func renewalsWithinATermWriteNothing() async throws {
    try await holdLock { server, renew in
      for isFirstTerm in [true, false] {
        if !isFirstTerm {
          try await server.restart()
          #expect(try await renew())
        }
        let before = try await entries(at: server)
        #expect(try await renew())
        #expect(try await entries(at: server) == before)
      }
    }
  }

  /// This happens when members are restarted with a larger quota.
  @Test func aFullClusterKeepsItsHolders() async throws {
    try await holdLock { server, renew in
      try await server.fillUp()
      try await server.restart()
      for _ in 0..<2 { #expect(try await renew()) }
    }
  }

  @Test func aLockAdoptsTheLeaseOfAnUnconfirmedMove() async throws {
    try await withEtcdStore(1) { servers, store in
      let token = try await store.take(key, as: holder).token
      let moved = try await move(token.text, with: store.etcd, at: servers[0])
      store.held[token.text]?.pending = moved
      #expect(try await store.renew(key, token, as: holder).grant != nil)
      #expect(try await lease(at: servers[0]) == String(moved.id.id, radix: 16))
    }
  }

  private func move(_ name: String, with etcd: EtcdBackend, at server: EtcdServer) async throws
    -> TimedEtcdLease
  {
    let moved = try await etcd.grantLease(ttl: .seconds(600), deadline: later)
    try await server.etcdctl(
      "put", name, "--ignore-value", "--lease", String(moved.id.id, radix: 16))
    return moved
  }

  /// - Parameter body: Receives a function that renews and returns whether the holder is unchanged.
  private func holdLock(
    _ body: @Sendable (EtcdServer, () async throws -> Bool) async throws -> Void
  ) async throws {
    try await withEtcdStore(1, settings: .smallQuota) { servers, store in
      let lock = try await store.take(key, as: holder)
      try await body(servers[0]) {
        try await store.renew(key, lock.token, as: holder).grant?.fencingToken == lock.fencingToken
      }
    }
  }

  /// Returns all entries with their revisions and leases, the newest last.
  private func entries(at server: EtcdServer) async throws -> [String] {
    try await server.etcdctl("get", "--prefix", "", "--sort-by", "create", "--write-out", "fields")
  }

  /// Returns the newest entry's lease ID, in the format of `etcdctl`.
  private func lease(at server: EtcdServer) async throws -> String {
    let digits = try await entries(at: server).last { $0.hasPrefix(#""Lease""#) }?.filter(
      \.isNumber)
    return String(try #require(digits.flatMap { Int64($0) }), radix: 16)
  }
}
