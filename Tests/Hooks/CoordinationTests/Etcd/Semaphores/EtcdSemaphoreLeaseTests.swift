import Coordination
import Core
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct EtcdSemaphoreLeaseTests {
  private let key = NamespacedKey(namespace: "team", key: "leased")
  private let holder = Holder.pod("a", uid: "u1")

  @Test func anExpiredLeaseIsReportedLostOnce() async throws {
    try await withEtcdSemaphores(1, staleAfter: .seconds(6)) { servers, stores in
      // Use a TTL that survives a stalled test machine.
      try await withEtcdSemaphores(on: servers, staleAfter: .seconds(600)) { withoutTimeout in
        let store = stores[0]
        let other = withoutTimeout[0]
        let token = try await store.permit(key, of: 2, as: holder)
        let start = time.now
        #expect(try await store.heartbeat(key, token, as: holder) == .alive)
        _ = try await other.permit(key, of: 2, as: .pod("b", uid: "u2"))
        try await time.sleep(until: start + .milliseconds(5700))
        try await waitUntil("the permit is reclaimed") {
          try await other.reconcile(key, 2).reclaimed == 1
        }
        #expect(try await other.counts(key).numbers == [2, 1, 1])
        #expect(time.now >= start + .seconds(6))
        #expect(try await other.pop(key, 2, as: .pod("c", uid: "u3")) != nil)
        let overLength = try await store.heartbeat(key, token, as: holder).overLength
        #expect(try #require(overLength) > .zero)
        #expect(try await store.heartbeat(key, token, as: holder) == .lost(overLength: .zero))
        #expect(try await !store.release(key, token, "u1"))
        let counts = try await other.counts(key)
        #expect(counts.lost == 1 && counts.overLength > .zero)
        #expect(counts.numbers == [2, 0, 2])
      }
    }
  }

  /// A deliberate release by another process is not a reclamation.
  @Test func aReleaseByAnotherProcessIsNotALoss() async throws {
    try await withEtcdSemaphores(1, stores: 2) { _, stores in
      let token = try await stores[0].permit(key, of: 2, as: holder)
      #expect(try await stores[1].release(key, token, "u1"))
      #expect(try await stores[0].heartbeat(key, token, as: holder) == .lost(overLength: .zero))
      let counts = try await stores[0].reconcile(key, 2)
      #expect(counts.lost == 0 && counts.reclaimed == 0)
      #expect(counts.numbers == [2, 2, 0])
    }
  }

  @Test func boundPermitsHaveIndependentLeases() async throws {
    try await withEtcdSemaphores(1, stores: 2) { servers, stores in
      let server = servers[0]
      let first = try await stores[0].permit(key, of: 9)
      let second = try await stores[0].permit(key, of: 9)
      // One lease for the record and one for both claims, unless they were a second apart.
      #expect((2...3).contains(try await server.leases().count))
      #expect(try await stores[1].heartbeat(key, first, as: holder) == .alive)
      let leases = Set(try await server.leases())
      for _ in 0..<3 {
        #expect(try await stores[1].heartbeat(key, first, as: holder) == .alive)
      }
      #expect(Set(try await server.leases()) == leases)
      #expect(try await stores[1].release(key, first, "u1"))
      try await waitUntil("its lease is gone") {
        try await server.leases().count == leases.count - 1
      }
      #expect(try await stores[0].isInFlight(key, second))
      #expect(try await stores[0].counts(key).numbers == [9, 8, 1])
    }
  }

  /// A sidecar that was restarted knows its permit by the token alone.
  @Test func anotherProcessResumesAPermitWithANewLease() async throws {
    try await withEtcdSemaphores(1, stores: 2) { servers, stores in
      let token = try await stores[0].permit(key, of: 3, as: holder)
      let before = try await servers[0].leases()
      #expect(try await stores[1].heartbeat(key, token, as: holder) == .alive)
      let server = servers[0]
      let count = before.count
      try await waitUntil("the previous lease is gone") {
        let now = try await server.leases()
        return now.count == count && now != before
      }
      #expect(try await stores[1].heartbeat(key, token, as: holder) == .alive)
      #expect(try await stores[1].reconcile(key, 3).numbers == [3, 2, 1])
    }
  }
}
