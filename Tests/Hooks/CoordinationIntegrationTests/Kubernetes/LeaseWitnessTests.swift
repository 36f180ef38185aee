import Core
import Kubernetes
import LocalServers
import Logging
import PodContract
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// The witness's side of the rules in docs/design/witness.md.
  @Suite struct LeaseWitnessTests {
    private static let tolerance = Duration.seconds(900)

    /// A lock whose witness is the first of two replicas.
    private struct Bound {
      let cluster: LeaseCluster
      let directory: String
      let replica: LeaseReplica
      let other: LeaseReplica
      let witness: Witness
      let grant: LockGrant
      let signedTicket: String

      func promise() -> Witness.Promise? {
        witness.verify(ticket: signedTicket).map(witness.promise)
      }

      /// Lets time pass for the witness, and returns whether it has freed the lock by then.
      func isFreed(after duration: Duration) async throws -> Bool {
        try await replica.observe(key, for: duration)
        await witness.free(key)
        return try await replica.locks.isFree(key)
      }
    }

    private func withBoundLock(_ body: (Bound) async throws -> Void) async throws {
      try await LeaseCluster.with { cluster in
        try await withTemporaryDirectory { directory in
          let replica = try await cluster.addReplica()
          let other = try await cluster.addReplica()
          let witness = try replica.witness(in: directory)
          let grant = try await replica.locks.take(key, as: holder)
          let binding = try #require(try await witness.bind(after: grant).binding)
          try await body(
            Bound(
              cluster: cluster, directory: directory, replica: replica, other: other,
              witness: witness, grant: grant, signedTicket: binding.ticket))
        }
      }
    }

    @Test func theWitnessFreesALockOneTTLAfterItsLastPromise() async throws {
      try await withBoundLock { lock async throws in
        #expect(try await !lock.isFreed(after: ttl * 0.6))
        #expect(lock.promise() != .declined)
        #expect(try await !lock.isFreed(after: ttl * 0.6))
        #expect(try await lock.isFreed(after: ttl * 0.4))
        #expect(lock.promise() == .declined)
      }
    }

    @Test func otherReplicasWaitForTheWholeTolerance() async throws {
      try await withBoundLock { lock async throws in
        try await lock.other.observe(key, for: Self.tolerance * 0.8)
        try await withTemporaryDirectory { await (try lock.other.witness(in: $0)).free(key) }
        #expect(try await lock.other.contend().grant == nil)
        lock.other.clock.advance(by: Self.tolerance * 0.2)
        #expect(try await lock.other.contend().grant != nil)
      }
    }

    @Test func aRestartedWitnessKeepsItsTicketsAndWaitsForAWholeTTL() async throws {
      try await withBoundLock { lock async throws in
        lock.replica.clock.advance(by: ttl * 0.9)
        let replica = try await lock.cluster.addReplica()
        let restarted = try replica.witness(in: lock.directory)
        #expect(restarted.verify(ticket: lock.signedTicket)?.key == key)
        for (share, isFree) in [(0.6, false), (0.4, true)] {
          try await replica.observe(key, for: ttl * share)
          await restarted.free(key)
          #expect(try await replica.locks.isFree(key) == isFree)
        }
      }
    }

    @Test func aRenewalKeepsTheWitnessAndRestartsItsTimer() async throws {
      try await withBoundLock { lock async throws in
        #expect(try await !lock.isFreed(after: ttl * 0.6))
        _ = try await lock.other.locks.renew(key, lock.grant.token, as: holder)
        #expect(try await !lock.isFreed(after: ttl * 0.6))
        #expect(try await lock.other.locks.inspect(key, deadline: later).witness == "hook-1")
      }
    }

    @Test func aLateBindChangesNothing() async throws {
      try await withBoundLock { lock async throws in
        try await withTemporaryDirectory { directory in
          let late = try await lock.other.witness(in: directory, name: "hook-2")
            .bind(after: lock.grant)
          #expect(late.binding == nil)
          #expect(late.renewalID == nil)
        }
        #expect(try await lock.other.locks.inspect(key, deadline: later).witness == "hook-1")
      }
    }

    @Test func aRevokedLockGetsNoPromiseAndNoNewWitness() async throws {
      try await withBoundLock { lock async throws in
        #expect(lock.replica.locks.directRenewer(of: key)?.podUID == "u1")
        try await lock.replica.locks.revokeCredentials(key, podUID: "u1", deadline: later)
        #expect(lock.promise() == .declined)
        #expect(try await !lock.isFreed(after: ttl * 0.5))
        let renewal = try await lock.replica.locks.renew(key, lock.grant.token, as: holder)
        #expect(try await lock.witness.bind(after: #require(renewal.grant)).binding == nil)
        #expect(try await lock.other.locks.inspect(key, deadline: later).witness == nil)
      }
    }

    @Test func aHandBackErasesTheKeyAndCountsAsARenewal() async throws {
      try await withBoundLock { lock async throws in
        try await lock.other.observe(key, for: ttl * 2)
        await lock.witness.handBack()
        #expect(lock.promise() == nil)
        #expect(try lock.other.witness(in: lock.directory).verify(ticket: lock.signedTicket) == nil)
        try await lock.other.observe(key, for: ttl * 0.6)
        #expect(try await lock.other.contend().grant == nil)
        lock.other.clock.advance(by: ttl * 0.4)
        #expect(try await lock.other.contend().grant != nil)
      }
    }

    @Test func aWitnessWithoutTheAPIServerKeepsItsKeyAndAsksToBeReplaced() async throws {
      try await withBoundLock { lock async throws in
        try await lock.witness.sendHeartbeat(until: later)
        #expect(lock.promise() == .given)
        lock.replica.proxy.failWrites(.max, with: .reject(503))
        lock.replica.clock.advance(by: .seconds(30))
        #expect(lock.promise() == .givenButUnfit)
        await lock.witness.handBack()
        #expect(try lock.other.witness(in: lock.directory).verify(ticket: lock.signedTicket) != nil)
      }
    }

    @Test func aRetiringWitnessPromisesUntilItsHolderHasMoved() async throws {
      try await withBoundLock { lock async throws in
        try await lock.witness.sendHeartbeat(until: later)
        let hasRetired = Observed(false)
        async let retirement: Void = {
          await lock.witness.retire()
          hasRetired.update { $0 = true }
        }()
        try await waitUntil("the retirement") { lock.promise() == .givenButUnfit }
        lock.replica.clock.advance(by: .seconds(20))
        let renewal = try await lock.replica.locks.renew(key, lock.grant.token, as: holder)
        #expect(!hasRetired.current)
        #expect(try await lock.witness.bind(after: #require(renewal.grant)).binding == nil)
        await retirement
      }
    }

    @Test func aRetiringWitnessFreesTheLockOfADeadHolderOnTime() async throws {
      try await withBoundLock { lock async throws in
        let hasRetired = Observed(false)
        async let retirement: Void = {
          await lock.witness.retire()
          hasRetired.update { $0 = true }
        }()
        // Each step is shorter than a heartbeat lasts.
        for _ in 0..<19 {
          try await lock.witness.sendHeartbeat(until: later)
          #expect(try await !lock.isFreed(after: ttl / 20))
          #expect(!hasRetired.current)
        }
        #expect(try await lock.isFreed(after: ttl / 20))
        await retirement
      }
    }

    @Test func anyReplicaRemovesAnExpiredHolderFromItsLease() async throws {
      try await withBoundLock { lock async throws in
        try await lock.other.observe(key, for: Self.tolerance)
        try await withTemporaryDirectory { await (try lock.other.witness(in: $0)).free(key) }
        #expect(try await lock.replica.locks.isFree(key))
      }
    }

    @Test func aFailoverIsDelayedWhileHolderAndWitnessAreBothSilent() async throws {
      try await withBoundLock { lock async throws in
        func isDelayed() async throws -> Bool {
          try await lock.other.locks.inspect(key, deadline: later).isFailoverDelayed
        }
        #expect(try await !isDelayed())
        lock.other.clock.advance(by: ttl)
        #expect(try await isDelayed())
        try await lock.witness.sendHeartbeat(until: later)
        #expect(try await !isDelayed())
      }
    }
  }
}

extension LeaseReplica {
  fileprivate func witness(in directory: String, name: String = "hook-1") throws -> Witness {
    let settings = Witness.Settings(
      replica: name, node: "another-node", host: "10.0.0.1", port: 9444, directory: directory,
      maximumToleranceSeconds: 900)
    let nodes = Informer.nodes(client, time: clock, logger: .silent)
    return try Witness(settings, store: locks, nodes: nodes, logger: .silent)
  }
}

extension Witness {
  /// Asks for more than the witness grants.
  fileprivate func bind(
    after grant: LockGrant
  ) async throws -> (binding: WitnessBinding?, renewalID: String?) {
    try await bind(
      LeaseTests.key, podUID: "u1", after: #require(grant.renewalID), toleranceSeconds: 3600,
      deadline: later)
  }
}
