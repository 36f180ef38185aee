import Core
import HTTPClient
import JSON
import Kubernetes
import LocalServers
import NIOHTTP1
import PodContract
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// Failures of the API server and of the connections to it.
  @Suite struct LeaseFaultTests {
    @Test(arguments: [FaultProxy.Fault.timeOut, .reject(504)])
    func aClaimWithAnUnknownOutcomeIsUndone(action: FaultProxy.Fault) async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let locks = replica.locks
        let permits = replica.permits
        let proxy = replica.proxy
        // Both Leases exist, so the next write is the one that takes them.
        _ = try await locks.release(key, token: locks.take(key).token, podUID: nil, deadline: later)
        _ = try await permits.reconcile(key, 1)

        func fail(_ take: () async throws -> Void, version: @escaping @Sendable () -> UInt64?)
          async throws
        {
          let sent = proxy.requests.count
          let before = version()
          proxy.failWrites(with: action)
          #expect(try await storeError(take).description.contains("504"))
          try await waitUntil("the Lease is rewritten") { version() != before }
          // The request may have been delayed instead of lost.
          let write = try #require(proxy.requests[sent...].filter { $0.isWrite }.first)
          #expect(try await cluster.server.open(write).status == 409)
        }
        try await fail {
          _ = try await locks.take(key)
        } version: {
          locks.storage.cache[key]?.lease.version
        }
        try await waitUntil("the lock is free") { try await locks.isFree(key) }
        try await fail {
          _ = try await permits.acquire(key, 1)
        } version: {
          permits.storage.cache[key]?.lease.version
        }
        try await waitUntil("the permit is free") {
          try await permits.counts(key).numbers == [1, 1, 0]
        }
      }
    }

    @Test func aWithdrawalIsReadPastTheCache() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let notice = Notice(.stranded, key: key, subject: "u1")
        #expect(try await !LockNoticeBoard(other.locks).isPosted(notice, deadline: later))
        other.proxy.holdEvents()
        try await LockNoticeBoard(one.locks).post(notice, deadline: later)
        #expect(try await LockNoticeBoard(other.locks).isPosted(notice, deadline: later))
      }
    }

    @Test func pollingUsesTheCacheAndOutlastsABrokenWatch() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let grant = try await one.locks.take(key, as: holder)
        other.proxy.holdEvents()
        #expect(try await other.locks.isHeld(key, by: grant.token))
        let path = cluster.path(ofLock: key)
        func reads() -> Int { other.proxy.requests.count { $0.target == path } }
        let before = reads()
        let start = other.clock.now
        for _ in 0..<100 {
          #expect(
            try await other.locks.inspectRecent(key, deadline: later).owner?.record.holder == holder
          )
        }
        #expect(reads() - before <= Int((other.clock.now - start) / .seconds(5)) + 1)

        _ = try await one.locks.release(
          key, token: grant.token, podUID: holder.podUID, deadline: later)
        other.clock.advance(by: .seconds(5))
        #expect(try await other.locks.inspectRecent(key, deadline: later).owner == nil)
      }
    }

    @Test func aWaiterResumesALockWhoseResponseWasLost() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let waiter = Waiter(id: "w1")
        one.proxy.setRule { $0.method == .PUT ? .timeOut : .none }
        _ = try await storeError { try await one.contend(as: waiter) }
        let record = try #require(try await other.contend(as: waiter).owner?.record)
        #expect(record.holder?.podUID == "w1")
        let resumed = try await other.locks.renew(key, record.token, as: .pod("w1", uid: "w1"))
        #expect(resumed.grant != nil)
      }
    }

    @Test func aDelayedWriteDoesNotAffectTheNextHolder() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let grant = try await one.locks.take(key, as: holder)
        one.proxy.failWrites(2, with: .reject(504))
        _ = try await storeError { try await one.locks.renew(key, grant.token, as: holder) }
        _ = try await storeError {
          try await one.locks.release(key, token: grant.token, podUID: "u1", deadline: later)
        }
        try await other.observe(key, for: ttl)
        let next = try #require(try await other.contend().grant)
        let updates = one.proxy.requests.filter { $0.method == .PUT }
        for update in updates { #expect(try await cluster.server.open(update).status == 409) }
        #expect(try await other.locks.isHeld(key, by: next.token))

        // Nor does it bring back a Lease that has been deleted.
        _ = try await other.locks.release(key, token: next.token, podUID: "u2", deadline: later)
        try await cluster.server.send(.DELETE, cluster.path(ofLock: key))
        for update in updates { _ = try await cluster.server.open(update) }
        #expect(try await cluster.leases().isEmpty)
      }
    }

    @Test func rateLimitedRequestsAreRetriedUntilTheDeadline() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let grant = try await replica.locks.take(key, as: holder)
        replica.proxy.failWrites(2, with: .reject(429))
        #expect(try await replica.locks.renew(key, grant.token, as: holder).grant != nil)
        replica.proxy.failWrites(.max, with: .reject(429))
        // A stall can use the deadline up before the first response.
        try await waitUntil("the error names the status") {
          try await storeError {
            try await replica.locks.renew(
              key, .init(token: grant.token), as: holder, ttl: ttl,
              deadline: replica.clock.now + .milliseconds(500))
          }.description.contains("429")
        }
      }
    }

    @Test func anExpiredWatchIsReplacedAndKeepsItsObservations() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let cache = other.locks.storage.cache
        let deleted = NamespacedKey(namespace: "team", key: "deleted")
        let added = NamespacedKey(namespace: "team", key: "added")
        try await waitUntil("both stores watch") {
          other.proxy.requests.count(where: \.isWatch) >= 2
        }
        _ = try await one.locks.take(key, as: holder)
        let token = try await one.locks.take(deleted).token
        try await waitUntil("the watch delivers both") { cache[deleted]?.state.owner != nil }
        other.proxy.holdEvents()
        other.clock.advance(by: ttl * 0.6)
        _ = try await one.locks.release(deleted, token: token, podUID: nil, deadline: later)
        try await cluster.server.send(.DELETE, cluster.path(ofLock: deleted))
        _ = try await one.locks.take(added)
        other.proxy.expireWatches()
        try await waitUntil("the cache is current") { cache[deleted] == nil && cache[added] != nil }
        other.clock.advance(by: ttl * 0.4)
        #expect(try await other.contend().grant != nil)
      }
    }

    @Test func holdersSurviveAPauseAndARestartOfTheAPIServer() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let grant = try await one.locks.take(key, as: holder, ttl: .seconds(3600))
        let permit = try await one.permits.permit(key, of: 1, as: holder)
        func expectFailures() async throws {
          let error = try await storeError {
            try await one.locks.renew(
              key, .init(token: grant.token), as: holder, ttl: .seconds(3600),
              deadline: one.clock.now + .milliseconds(300))
          }
          #expect(error.kind == .noQuorum && error.failures.map(\.address) == ["Kubernetes API"])
          _ = try await storeError {
            try await other.permits.check(deadline: other.clock.now + .milliseconds(300))
          }
        }
        try await cluster.server.process.pause()
        try await expectFailures()
        try await cluster.server.process.kill()
        try await expectFailures()
        try await cluster.server.process.restart()

        #expect(try await other.contend().owner?.record.token == grant.token)
        let extended = try await one.locks.renew(key, grant.token, as: holder)
        #expect(extended.grant?.fencingToken == grant.fencingToken)
        #expect(try await other.permits.renew(key, permit, as: holder) == .alive)
        _ = try await one.locks.release(key, token: grant.token, podUID: "u1", deadline: later)
        try await waitUntil("the watch has resumed") {
          other.locks.storage.cache[key].map { $0.state.owner == nil } ?? false
        }
        #expect(try #require(try await other.contend().grant).fencingToken > grant.fencingToken)
      }
    }
  }
}
