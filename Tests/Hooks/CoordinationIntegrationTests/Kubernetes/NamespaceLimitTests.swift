import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import Coordination

extension LeaseTests {
  /// What one tenant's namespace can store in Leases, and for how long.
  @Suite struct NamespaceLimitTests {
    private static let twoLeases = 2 * LeaseStoreConfiguration.minimumLeaseBytes
    private static let full = StoreError.Kind.namespaceFull(limit: "2 Leases or 4 KiB")
    private let second = NamespacedKey(namespace: "team", key: "second")
    private let third = NamespacedKey(namespace: "team", key: "third")

    @Test func aFullNamespaceAddsNothingButRenewsAndHandsOver() async throws {
      try await LeaseCluster.with { cluster in
        let replica = try await cluster.addReplica { $0.bytesPerNamespace = Self.twoLeases }
        let locks = replica.locks
        let grant = try await locks.take(key, as: holder)
        _ = try await replica.contend(as: Waiter(id: "early"))
        _ = try await locks.take(second)
        #expect(try await storeError { try await locks.take(third) }.kind == Self.full)
        let late = try await storeError { try await replica.contend(as: Waiter(id: "late")) }
        #expect(late.kind == Self.full)
        #expect(try await cluster.leases().count == 2)

        _ = try await locks.take(NamespacedKey(namespace: "other", key: "third"))
        #expect(try await locks.renew(key, grant.token, as: holder).grant != nil)
        #expect(try await locks.release(key, token: grant.token, podUID: "u1", deadline: later))
        #expect(try await replica.contend(as: Waiter(id: "early")).grant != nil)
      }
    }

    @Test func theLimitCountsTheBytesThatAllReplicasHaveWritten() async throws {
      try await LeaseCluster.with { cluster in
        let writer = try await cluster.addReplica()
        let replica = try await cluster.addReplica { $0.bytesPerNamespace = Self.twoLeases }
        let large = NamespacedKey(namespace: "team", key: String(repeating: "k", count: 4096))
        _ = try await writer.locks.take(large)
        try await waitUntil("the watch delivers the Lease") {
          replica.locks.storage.cache[large] != nil
        }
        #expect(try await storeError { try await replica.locks.take(key) }.kind == Self.full)
      }
    }

    @Test func aFullNamespaceGetsNoFurtherPermits() async throws {
      try await LeaseCluster.with { cluster in
        let store = try await cluster.addReplica { $0.bytesPerNamespace = Self.twoLeases }.permits
        let token = try await store.permit(key, of: 2, as: holder)
        _ = try await store.reconcile(second, 1)
        #expect(try await storeError { try await store.acquire(key, 2) }.kind == Self.full)
        #expect(try await store.renew(key, token, as: holder) == .alive)
        #expect(try await store.release(key, token, "u1"))
      }
    }

    @Test func abandonedLeasesStayUntilTheyExpireAndThenMakeRoom() async throws {
      try await LeaseCluster.with { cluster in
        let idleTimeout = LeaseStoreConfiguration(namespace: "").idleTimeout
        let replica = try await cluster.addReplica {
          $0.bytesPerNamespace = Self.twoLeases
          $0.idleTimeout = idleTimeout
        }
        let locks = replica.locks
        let longest = Duration.seconds(LeaseStoreConfiguration.maximumExpiration)
        let grant = try await locks.take(key, as: holder, ttl: longest)
        _ = try await replica.contend(as: Waiter(id: "gone"))
        _ = try await locks.take(second, ttl: longest)

        replica.clock.advance(by: longest - idleTimeout)
        try await locks.storage.cleanUp()
        #expect(try await locks.isHeld(key, by: grant.token))
        // The first round drops the holders, and the second deletes the Leases.
        for _ in 1...2 {
          replica.clock.advance(by: idleTimeout)
          try await locks.storage.cleanUp()
        }
        #expect(try await cluster.leases().isEmpty)
        try await waitUntil("the cache is empty") { locks.storage.cache.bytes(of: "team") == 0 }
        #expect(try await locks.take(key).fencingToken > grant.fencingToken)
      }
    }
  }
}
