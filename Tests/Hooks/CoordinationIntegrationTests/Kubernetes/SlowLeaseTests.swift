import Core
import NIOHTTP1
import PodContract
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// Writes that take long, or never end.
  @Suite struct SlowLeaseTests {
    @Test func aWriteThatHangsDoesNotHoldUpTheNext() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let grant = try await replica.locks.take(key, as: holder)
        let held = HeldWrite(replica.proxy)
        async let first = replica.locks.renew(key, grant.token, as: holder)
        try await held.waitForArrival()
        let second = try await replica.locks.renew(key, grant.token, as: holder)
        #expect(second.grant != nil)
        held.resume()
        let late = try await first
        #expect(late.grant != nil)
      }
    }

    /// What wins the first three conflicts with a renewal.
    enum Winner: CaseIterable {
      case sameRenewal, renewalWithOtherTTL, renewalWithoutTheNewToken, waiter
    }

    /// The first conflict can be with a renewal from before the call, which does not count.
    @Test(arguments: Winner.allCases)
    func aRenewalCountsThatLosesToALaterOneOfTheSameKind(winner: Winner) async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let token = try await one.locks.take(key, as: holder).token
        let writes = Observed(0)
        one.proxy.setRule { request in
          guard request.isWrite else { return .none }
          writes.update { $0 += 1 }
          guard writes.current <= 3 else { return .none }
          if winner == .waiter {
            _ = try await other.contend(as: Waiter(id: "w\(writes.current)"))
          } else {
            let ttl = Duration.seconds(winner == .renewalWithOtherTTL ? 200 : 300)
            _ = try await other.locks.renew(key, token, as: holder, ttl: ttl)
          }
          return .none
        }
        var renewing = holder
        if winner == .renewalWithoutTheNewToken { renewing.credentialIDs = ["new"] }
        let result = try await one.locks.renew(key, token, as: renewing, ttl: .seconds(300))
        #expect(result.grant?.token == token)
        #expect(writes.current == (winner == .sameRenewal ? 2 : 4))
      }
    }

    @Test func aHeartbeatCountsThatLosesToALaterOne() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        _ = try await one.permits.reconcile(key, 1)
        let token = try #require(try await one.permits.acquire(key, 1))
        let writes = Observed(0)
        one.proxy.setRule { request in
          guard request.isWrite else { return .none }
          writes.update { $0 += 1 }
          _ = try await other.permits.renew(key, token: token, as: holder, deadline: later)
          return .none
        }
        let result = try await one.permits.renew(key, token: token, as: holder, deadline: later)
        #expect(result == .alive)
        #expect(writes.current == 2)
      }
    }

    @Test func waitersLeaveSlowWritesToTheHolder() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let grant = try await replica.locks.take(key, as: holder)
        let held = HeldWrite(replica.proxy)
        defer { held.resume() }
        let error = try await storeError { try await replica.contend(as: Waiter(id: "w")) }
        #expect(error.description.contains("no response before the deadline"))
        let writes = replica.proxy.requests.count(where: \.isWrite)
        _ = try await storeError { try await replica.contend(as: Waiter(id: "w")) }
        #expect(replica.proxy.requests.count(where: \.isWrite) == writes)
        _ = try await replica.locks.renew(key, grant.token, as: holder)
        let joined = try await replica.contend(as: Waiter(id: "w"))
        #expect(joined.owner?.position?.ahead == 0)
      }
    }

    @Test func waitersLeaveSlowWritesToTheHoldersOfPermits() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        _ = try await replica.permits.reconcile(key, 1)
        _ = try await replica.permits.acquire(key, 1)
        let held = HeldWrite(replica.proxy)
        defer { held.resume() }
        let error = try await storeError {
          try await replica.permits.joinWaitQueue(key, Waiter(id: "w"), as: holder, deadline: later)
        }
        #expect(error.description.contains("no response before the deadline"))
      }
    }

    @Test func aSlowWriteDoesNotMakeLateHoldersLookDead() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let permits = replica.permits
        _ = try await permits.reconcile(key, 1)
        let token = try #require(try await permits.acquire(key, 1))
        let other = NamespacedKey(namespace: key.namespace, key: "other")
        _ = try await permits.reconcile(other, 1)
        // From here on, every write takes a minute on the replica's clock.
        replica.proxy.failWrites(with: .reject(504))
        _ = try await storeError {
          try await permits.renew(key, token: token, as: holder, deadline: later)
        }
        replica.proxy.setRule { request in
          if request.isWrite { replica.clock.advance(by: .seconds(60)) }
          return .none
        }
        replica.clock.advance(by: SemaphoreSubject.staleAfter)
        for length in 2...3 { _ = try await permits.reconcile(other, length) }
        #expect(try await permits.reconcile(key, 1).inFlight == 1)
      }
    }
  }

  /// What the watch of the Leases spares the API server and the waiters.
  @Suite struct LeaseWatchTests {
    @Test func aWaiterIsWokenAtTheExpiryAndUntilTheLockIsTaken() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let grant = try await replica.locks.take(key, as: holder, ttl: .seconds(2))
        let wakeups = Observed<[Duration]>([])
        try await withThrowingTaskGroup(of: Void.self) { group in
          defer { group.cancelAll() }
          group.addTask {
            await replica.locks.watchWaitQueue(key, Waiter(id: "w")) {
              wakeups.update { $0.append(replica.clock.now) }
            }
          }
          let first = try await wakeups.first { $0.count >= 2 ? $0[0] : nil }
          #expect(first >= grant.validUntil)
        }
      }
    }

    @Test func anEventOfAnyLeaseVouchesForTheCache() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        _ = try await one.locks.take(key, as: holder)
        try await waitUntil("the watch shows the holder") {
          other.locks.storage.watchedState(key)?.owner?.holder == holder
        }
        other.clock.advance(by: .seconds(5))
        #expect(other.locks.storage.watchedState(key) == nil)
        #expect(other.locks.watch?.isCurrent == false)
        _ = try await one.locks.take(NamespacedKey(namespace: "team", key: "another"))
        try await waitUntil("the cache counts again") {
          other.locks.storage.watchedState(key)?.owner?.holder == holder
        }
        #expect(!other.proxy.requests.contains { $0.target == cluster.path(ofLock: key) })
      }
    }
  }
}

/// Holds up the next write that passes a proxy.
private struct HeldWrite {
  private let hasArrived = Observed(false)
  private let resumed = WakeupSignal()

  init(_ proxy: APIServerProxy) {
    proxy.setRule { [hasArrived, resumed] request in
      if request.isWrite, !hasArrived.update({ exchange(&$0, with: true) }) {
        try await resumed.wait()
      }
      return .none
    }
  }

  func waitForArrival() async throws { try await hasArrived.first { $0 ? () : nil } }
  func resume() { resumed.signal() }
}
