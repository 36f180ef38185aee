import Core
import JSON
import Kubernetes
import LocalServers
import Logging
import NIOHTTP1
import PodContract
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// Rule 10 of docs/design/witness.md.
  @Suite struct GoneMachineTests {
    /// A lock whose holder and witness are silent. Their Nodes do not exist until a test creates them,
    /// and the other replica's cache never shows them.
    private struct Stranded {
      let cluster: LeaseCluster
      let grant: LockGrant
      let holder: Holder
      let other: LeaseReplica
      let witness: Witness
      /// The lock's own witness.
      let bound: Witness

      func create(node role: String) async throws {
        try await cluster.server.send(
          .POST, "/api/v1/nodes", ["metadata": ["name": .string("\(cluster.namespace)-\(role)")]])
      }

      func delete(node role: String) async throws {
        try await cluster.server.send(.DELETE, "/api/v1/nodes/\(cluster.namespace)-\(role)")
      }

      /// Lets time pass for the other replica, and returns whether it frees the lock then.
      func isFreed(after duration: Duration) async throws -> Bool {
        try await other.observe(key, for: duration)
        let now = other.clock.now
        try await witness.sendHeartbeat(until: later)
        try await waitUntil("the heartbeat") { other.locks.storage.cache.lastEventAt ?? now > now }
        await witness.free(key)
        return try await other.locks.isFree(key)
      }
    }

    private func withStrandedLock(_ body: (Stranded) async throws -> Void) async throws {
      try await LeaseCluster.with { cluster in
        try await withTemporaryDirectory { first in
          try await withTemporaryDirectory { second in
            let (replica, other) = try await (cluster.addReplica(), cluster.addReplica())
            let nodes = Informer.nodes(other.client, time: other.clock, logger: .silent)
            try await withTaskScope { scope in
              scope.run { try? await nodes.run() }
              try await waitUntil("the list of Nodes") { nodes.isSynced }
            }
            func witness(_ role: String, of replica: LeaseReplica, in directory: String) throws
              -> Witness
            {
              let settings = Witness.Settings(
                replica: role, node: "\(cluster.namespace)-\(role)", host: "10.0.0.1", port: 9444,
                directory: directory, maximumToleranceSeconds: 3600)
              return try Witness(settings, store: replica.locks, nodes: nodes, logger: .silent)
            }
            let holder = Holder(
              pod: "a", podUID: "u1", node: "\(cluster.namespace)-holder", since: 0)
            let grant = try await replica.locks.take(key, as: holder)
            let bound = try witness("witness", of: replica, in: first)
            let result = try await bound.bind(
              key, podUID: "u1", after: #require(grant.renewalID), toleranceSeconds: 3600,
              deadline: later)
            try #require(result.binding != nil)
            try await body(
              Stranded(
                cluster: cluster, grant: grant, holder: holder, other: other,
                witness: try witness("other", of: other, in: second), bound: bound))
          }
        }
      }
    }

    @Test(arguments: [0, 2])
    func theLockIsFreedOneTTLAfterTheFirstRead(silentTTLs: Int) async throws {
      try await withStrandedLock { lock async throws in
        #expect(try await !lock.isFreed(after: ttl * silentTTLs))
        #expect(try await !lock.isFreed(after: ttl * 0.6))
        #expect(try await lock.isFreed(after: ttl * 0.4))
      }
    }

    @Test func aNewProcessShowsWhenTheLockWillBeFree() async throws {
      try await withStrandedLock { lock async throws in
        #expect(try await !lock.isFreed(after: .zero))
        let command = try await lock.cluster.addReplica { $0.isOneShot = true }
        for reader in [command, lock.other] {
          let timeLeft = try await reader.locks.inspect(key, deadline: later).owner?.timeLeft
          #expect(try #require(timeLeft) <= ttl)
        }
        let refusal = try await lock.other.locks.acquire(
          key, as: .pod("b"), ttl: ttl, deadline: later)
        #expect(try #require(refusal.owner?.timeLeft) <= ttl)
      }
    }

    @Test(arguments: ["holder", "witness"])
    func aNodeThatTheCacheLacksStartsTheWaitAgain(role: String) async throws {
      try await withStrandedLock { lock async throws in
        #expect(try await !lock.isFreed(after: .zero))
        try await lock.create(node: role)
        #expect(try await !lock.isFreed(after: ttl))
        #expect(try await !lock.isFreed(after: ttl))
        try await lock.delete(node: role)
        #expect(try await !lock.isFreed(after: .zero))
        #expect(try await lock.isFreed(after: ttl))
      }
    }

    @Test func aWitnessThatStillSendsHeartbeatsKeepsTheLock() async throws {
      try await withStrandedLock { lock async throws in
        #expect(try await !lock.isFreed(after: .zero))
        lock.other.clock.advance(by: ttl)
        try await lock.bound.sendHeartbeat(until: later)
        try await waitUntil("both heartbeats") {
          lock.other.locks.storage.cache.all.count {
            $0.key.namespace == "_witness" && $0.value.state.owner != nil
          } == 2
        }
        #expect(try await !lock.isFreed(after: .zero))
        #expect(try await lock.isFreed(after: .seconds(30)))
      }
    }

    @Test func aRenewalStartsTheWaitAgain() async throws {
      try await withStrandedLock { lock async throws in
        #expect(try await !lock.isFreed(after: .zero))
        _ = try await lock.other.locks.renew(key, lock.grant.token, as: lock.holder)
        #expect(try await !lock.isFreed(after: ttl))
        #expect(try await lock.isFreed(after: ttl))
      }
    }

    @Test func aHolderWithoutARecordedNodeIsNoProof() async throws {
      try await withStrandedLock { lock async throws in
        try await lock.cluster.editState(ofLock: key) {
          $0.replacing(#""node":"\#(lock.cluster.namespace)-holder","#, with: "")
        }
        for _ in 0..<3 { #expect(try await !lock.isFreed(after: ttl)) }
      }
    }

    @Test(arguments: [403, 500])
    func aFailedReadIsNoProof(status: Int) async throws {
      try await withStrandedLock { lock async throws in
        lock.other.proxy.setRule { $0.target.hasPrefix("/api/v1/nodes/") ? .reject(status) : .none }
        for _ in 0..<3 { #expect(try await !lock.isFreed(after: ttl)) }
      }
    }
  }
}
