import Coordination
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedSemaphoreServers) struct LengthTests {
    @Test(arguments: SemaphoreKind.allCases)
    func aLoweredLengthDrainsWithoutEvictingAnyone(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "lowered")
      var tokens: [Token] = []
      for pod in 0..<4 {
        tokens.append(try await store.permit(key, of: 4, as: .pod("p\(pod)", uid: "p\(pod)")))
      }
      #expect(try await store.reconcile(key, 2).numbers == [2, 0, 4])
      for (pod, token) in tokens.enumerated() {
        #expect(
          try await store.renew(key, token, as: .pod("p\(pod)", uid: "p\(pod)")) == .alive)
      }
      for (released, numbers) in [[2, 0, 3], [2, 0, 2], [2, 1, 1], [2, 2, 0]].enumerated() {
        if released <= 2 { #expect(try await store.acquire(key, 2) == nil) }
        #expect(try await store.release(key, tokens[released], "p\(released)"))
        #expect(try await store.counts(key).numbers == numbers)
        #expect(try await store.reconcile(key, 2).numbers == numbers)
      }
    }

    @Test(arguments: SemaphoreKind.allCases)
    func freePermitsAreTrimmedAtOnce(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "trimmed")
      let token = try await store.permit(key, of: 10)
      #expect(try await store.reconcile(key, 3).numbers == [3, 2, 1])
      #expect(try await store.reconcile(key, 1).numbers == [1, 0, 1])
      #expect(try await store.acquire(key, 1) == nil)
      #expect(try await store.release(key, token))
      #expect(try await store.counts(key).numbers == [1, 1, 0])
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aRaisedLengthAdmitsAtOnce(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "raised")
      let token = try await store.permit(key, of: 1)
      #expect(try await store.acquire(key, 1) == nil)
      #expect(try await store.reconcile(key, 3).numbers == [3, 2, 1])
      #expect(try await store.acquire(key, 3) != nil)
      #expect(try await store.acquire(key, 3) != nil)
      #expect(try await store.acquire(key, 3) == nil)
      #expect(try await store.isInFlight(key, token))
    }

    /// Another client may have requested a greater length.
    @Test(arguments: SemaphoreKind.allCases)
    func inFlightPermitsNeverExceedTheCallersLength(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "stated")
      _ = try await store.reconcile(key, 5)
      #expect(try await store.acquire(key, 2) != nil)
      #expect(try await store.acquire(key, 2) != nil)
      #expect(try await store.acquire(key, 2) == nil)
      #expect(try await store.counts(key).numbers == [5, 3, 2])
    }

    /// `LeaseLayoutTests` covers the lower limit of Leases.
    @Test(arguments: SemaphoreKind.allCases.filter { $0 != .kubernetes })
    func thousandsOfPermitsAreSupported(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "long")
      // More than Lua's `unpack` returns (8,000).
      let most = Soak.size(10_000, soaking: 100_000)
      #expect(try await store.reconcile(key, most).numbers == [most, most, 0])
      let token = try #require(try await store.acquire(key, most))
      #expect(try await store.reconcile(key, most).numbers == [most, most - 1, 1])
      #expect(try await store.release(key, token))
      #expect(try await store.reconcile(key, 1001).numbers == [1001, 1001, 0])
      #expect(try await store.reconcile(key, most - 1).numbers == [most - 1, most - 1, 0])
      #expect(try await store.reconcile(key, 1).numbers == [1, 1, 0])
    }
  }
}
