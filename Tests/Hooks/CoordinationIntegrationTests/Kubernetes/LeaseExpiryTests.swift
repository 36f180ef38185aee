import JSON
import Kubernetes
import NIOHTTP1
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// An entry expires when a replica has seen it unchanged for the entry's own duration.
  @Suite struct LeaseExpiryTests {
    @Test func aNewReplicaWaitsForAWholeDuration() async throws {
      try await LeaseCluster.with { cluster in
        let old = try await cluster.addReplica()
        let grant = try await old.locks.take(key, as: holder)
        old.clock.advance(by: ttl * 10)
        let new = try await cluster.addReplica()
        try await new.observe(key, for: ttl * 0.6)
        // The contender's own TTL does not count.
        let early = try await new.locks.acquire(
          key, as: .pod("b"), ttl: .seconds(1), deadline: later)
        #expect(early.owner?.record.token == grant.token)
        new.clock.advance(by: ttl * 0.4)
        #expect(try #require(try await new.contend().grant).fencingToken > grant.fencingToken)
      }
    }

    @Test func theWatchStartsTheObservation() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        _ = try await one.locks.take(key, as: holder)
        try await waitUntil("the watch delivers the holder") {
          other.locks.storage.cache[key]?.state.owner != nil
        }
        other.clock.advance(by: ttl)
        #expect(try await other.contend().grant != nil)
      }
    }

    @Test func writesOfWaitersNeitherExtendNorShortenALock() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        _ = try await one.locks.take(key, as: holder)
        let waiter = Waiter(id: "w1")
        for _ in 0..<3 {
          try await other.observe(key, for: ttl * 0.2)
          #expect(try await other.contend(as: waiter).owner?.record.holder == holder)
        }
        other.clock.advance(by: ttl * 0.4)
        #expect(try await other.contend(as: waiter).grant != nil)
      }
    }

    @Test(arguments: ["0", "253402300799000"])
    func theWritersTimeOfDayChangesNothing(unixMilliseconds: String) async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        _ = try await replica.locks.take(key, as: holder)
        try await cluster.editState(ofLock: key) {
          $0.replacing(/"at":"\d+/, with: #""at":"\#(unixMilliseconds)"#)
        }
        // Even a command that displays ages by the time of day does not act on them.
        #expect(try await cluster.addReplica { $0.isOneShot = true }.contend().grant == nil)
        try await replica.observe(key, for: ttl * 0.6)
        #expect(try await replica.contend().grant == nil)
        replica.clock.advance(by: ttl * 0.4)
        #expect(try await replica.contend().grant != nil)
      }
    }

    @Test func aCommandShowsAndReleasesALockWhoseRenewalIsOldByTheTimeOfDay() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let grant = try await replica.locks.take(key, as: holder)
        let command = try await cluster.addReplica(clockOffset: .seconds(-86_400)) {
          $0.isOneShot = true
        }
        try await cluster.server.send(
          .PATCH, cluster.path(ofLock: key), ["spec": ["renewTime": "2001-01-01T00:00:00.000000Z"]])
        #expect(try await command.locks.keys(deadline: later) == [key])
        let owner = try await command.locks.inspect(key, deadline: later).owner
        #expect(owner?.record.holder == holder)
        #expect(owner?.timeLeft == .zero)
        #expect(
          try await command.locks.release(key, token: grant.token, podUID: "u1", deadline: later))
        #expect(try await command.locks.keys(deadline: later).isEmpty)
      }
    }

    @Test(arguments: [true, nil])
    func onlyARequestAfterAWakeupIsAheadOfTheCache(wasWoken: Bool?) async throws {
      try await LeaseCluster.with { cluster in
        let (one, lagging) = try await (cluster.addReplica(), cluster.addReplica())
        let grant = try await one.locks.take(key, as: holder)
        var waiter = Waiter(id: "w1")
        _ = try await lagging.contend(as: waiter)
        try await waitUntil("the list") { lagging.locks.storage.cache.isListed }
        lagging.proxy.holdEvents()
        #expect(try await one.locks.release(key, token: grant.token, podUID: "u1", deadline: later))
        waiter.wasWoken = wasWoken
        #expect(try await (lagging.contend(as: waiter).grant != nil) == (wasWoken == true))
      }
    }

    /// A restore that raises etcd's revision leaves the versions of the Leases as they were.
    @Test func aFencingTokenIsNoLowerThanTheRevisionAtTheReplicasStart() async throws {
      try await LeaseCluster.with { cluster in
        let old = try await cluster.addReplica()
        let grant = try await old.locks.take(key, as: holder)
        _ = try await old.locks.release(key, token: grant.token, podUID: "u1", deadline: later)
        let other = try await cluster.server.send(
          .POST, cluster.leasesPath, ["metadata": ["name": "other"]])
        let revision = try #require(
          other["metadata"]?["resourceVersion"]?.string.flatMap { UInt64($0) })
        let new = try await cluster.addReplica()
        try await new.locks.check(deadline: later)
        #expect(try await new.locks.take(key, as: holder).fencingToken > revision)
      }
    }

    @Test func aReplicaThatReportsALossStoresIt() async throws {
      try await LeaseCluster.with { cluster in
        let (one, other) = try await (cluster.addReplica(), cluster.addReplica())
        let grant = try await one.locks.take(key, as: holder)
        try await other.observe(key, for: ttl)
        #expect(try await other.locks.renew(key, grant.token, as: holder).isNotHeld)
        #expect(try await one.locks.renew(key, grant.token, as: holder).isNotHeld)
      }
    }

    @Test func aWaiterIsServedFromTheCacheUntilItsEntryIsDueAndThenExpires() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        _ = try await replica.locks.take(key, as: holder, ttl: .seconds(3600))
        var writes: Int { replica.proxy.requests.count(where: \.isWrite) }
        let before = writes
        for _ in 0..<5 {
          _ = try await replica.contend(as: Waiter(id: "w1"))
          replica.clock.advance(by: .seconds(25))
        }
        #expect(writes == before + 1)
        _ = try await replica.contend(as: Waiter(id: "w1"))
        #expect(writes == before + 2)
        replica.clock.advance(by: .seconds(360))
        #expect(try await replica.locks.inspect(key, deadline: later).waiters.isEmpty)
      }
    }

    @Test(arguments: [true, false])
    func deadWaitersTogetherDelayAHandoverByTenSeconds(isReleased: Bool) async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica { $0.waiterLifetime = ttl * 10 }
        let grant = try await replica.locks.take(key, as: holder)
        for id in ["dead1", "dead2", "alive"] { _ = try await replica.contend(as: Waiter(id: id)) }
        if isReleased {
          _ = try await replica.locks.release(
            key, token: grant.token, podUID: "u1", deadline: later)
        } else {
          replica.clock.advance(by: ttl)
        }
        #expect(try await replica.contend(as: Waiter(id: "alive")).owner?.position?.ahead == 2)
        replica.clock.advance(by: .seconds(4))
        #expect(try await replica.contend(as: Waiter(id: "alive")).owner?.isWaiting == true)
        replica.clock.advance(by: .seconds(6))
        #expect(try await replica.contend(as: Waiter(id: "alive")).grant != nil)
      }
    }

    @Test func aDeadWaiterDoesNotKeepTheStalePermitOfADeadHolder() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica { $0.waiterLifetime = .seconds(86_400) }
        func ahead(of id: String) async throws -> Int {
          try await replica.permits.joinWaitQueue(key, Waiter(id: id), as: holder, deadline: later)
            .position.ahead
        }
        _ = try await replica.permits.permit(key, of: 1)
        #expect(try await [ahead(of: "dead"), ahead(of: "alive")] == [0, 1])
        replica.clock.advance(by: replica.permits.staleAfter * 1.1)
        #expect(try await ahead(of: "alive") == 1)
        replica.clock.advance(by: .seconds(10))
        #expect(try await ahead(of: "alive") == 0)
      }
    }

    @Test func aDirectRenewalCountsEvenIfTheWatchHasMissedIt() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let grant = try await replica.locks.take(key, as: holder)
        replica.proxy.holdEvents()
        replica.clock.advance(by: ttl)
        try await cluster.server.send(
          .PATCH, cluster.path(ofLock: key), ["spec": ["renewTime": "2100-01-01T00:00:00.123000Z"]])
        #expect(try await replica.contend().owner?.record.token == grant.token)
        // Another write neither undoes it nor counts as a renewal.
        replica.clock.advance(by: ttl * 0.6)
        #expect(try await replica.contend(as: Waiter(id: "w")).grant == nil)
        let lease = try await cluster.server.send(.GET, cluster.path(ofLock: key))
        #expect(lease["spec"]?["renewTime"] == "2100-01-01T00:00:00.123000Z")
        replica.clock.advance(by: ttl * 0.4)
        #expect(try await replica.contend(as: Waiter(id: "w")).grant != nil)
      }
    }

    @Test func onlyTheHoldersRecentTokensAreNamedInTheLease() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        func renewers() async throws -> String? {
          let lease = try await cluster.server.send(.GET, cluster.path(ofLock: key))
          return lease["metadata"]?["annotations"]?[LeaseLayout<LockState>.renewersAnnotation]?
            .string
        }
        var holder = holder
        let grant = try await replica.locks.take(key, as: holder)
        for next in ["b", "c", "d", "e"] {
          holder.credentialIDs = ["a", next]
          #expect(try await replica.locks.renew(key, grant.token, as: holder).grant != nil)
        }
        #expect(try await renewers() == "JTI=c,JTI=d,JTI=a,JTI=e")
        try await replica.locks.revokeCredentials(key, podUID: "other", deadline: later)
        #expect(replica.locks.directRenewer(of: key)?.podUID == "u1")
        replica.clock.advance(by: ttl)
        #expect(try await replica.contend().grant != nil)
        #expect(try await renewers() == nil)
      }
    }

    @Test func aStaleCacheNeverCostsAHolderItsLockOrPermit() async throws {
      try await LeaseCluster.with { cluster in
        let (one, stale) = try await (cluster.addReplica(), cluster.addReplica())
        stale.proxy.holdEvents()
        // The stale replica last saw other holders.
        let previous = try await stale.locks.take(key)
        let previousPermit = try await stale.permits.permit(key, of: 1)
        #expect(
          try await one.locks.release(key, token: previous.token, podUID: nil, deadline: later))
        #expect(try await one.permits.release(key, previousPermit))
        let grant = try await one.locks.take(key, as: holder)
        let permit = try await one.permits.permit(key, of: 1, as: holder)
        #expect(try await stale.locks.renew(key, grant.token, as: holder).grant != nil)
        #expect(try await stale.permits.renew(key, permit, as: holder) == .alive)

        // It has missed a renewal, so both look expired.
        for isContended in [false, true] {
          #expect(try await one.locks.renew(key, grant.token, as: holder).grant != nil)
          #expect(try await one.permits.renew(key, permit, as: holder) == .alive)
          stale.clock.advance(by: stale.permits.staleAfter * 2)
          if isContended {
            #expect(try await stale.contend().owner?.record.token == grant.token)
            #expect(try await stale.permits.reconcile(key, 1).numbers == [1, 0, 1])
          }
          #expect(try await stale.locks.renew(key, grant.token, as: holder).grant != nil)
          #expect(try await stale.permits.renew(key, permit, as: holder) == .alive)
        }
      }
    }

    /// The replica gets no request during the outage, so it has to notice the outage by itself.
    @Test(arguments: [true, false])
    func permitHoldersGetTimeToReturnAfterAnOutage(ofWritesOnly: Bool) async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica()
        let store = replica.permits
        let proxy = replica.proxy
        let alive = try await store.permit(key, of: 2, as: holder)
        _ = try await store.permit(key, of: 2, as: .pod("dead", uid: "u2"))
        proxy.setRule { $0.isWrite || !ofWritesOnly ? .reject(503) : .none }
        let before = proxy.requests.count
        replica.clock.advance(by: store.staleAfter * 0.6)
        try await waitUntil("one probe has failed, and the next has started") {
          proxy.requests[before...].count(where: \.isWrite) >= 2
        }
        replica.clock.advance(by: store.staleAfter * 0.6)
        if ofWritesOnly { #expect(try await store.counts(key).stale == 2) }
        proxy.setRule { _ in .none }
        for _ in 0..<2 { #expect(try await store.reconcile(key, 2).numbers == [2, 0, 2]) }
        #expect(try await store.renew(key, alive, as: holder) == .alive)
        replica.clock.advance(by: store.staleAfter / 8)
        #expect(try await store.reconcile(key, 2).numbers == [2, 1, 1])
      }
    }
  }
}
