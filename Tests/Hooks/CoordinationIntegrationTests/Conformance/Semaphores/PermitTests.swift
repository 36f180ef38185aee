import Coordination
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedSemaphoreServers) struct PermitTests {
    @Test(arguments: SemaphoreKind.allCases)
    func lengthPermitsCanBeTakenAndReleased(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "taken")
      #expect(try await store.reconcile(key, 3).numbers == [3, 3, 0])
      var tokens: Set<Token> = []
      for taken in 1...3 {
        tokens.insert(try #require(try await store.acquire(key, 3)))
        #expect(try await store.counts(key).numbers == [3, 3 - taken, taken])
      }
      #expect(tokens.count == 3)
      #expect(try await store.acquire(key, 3) == nil)
      #expect(try await store.reconcile(key, 3).numbers == [3, 0, 3])
      #expect(try await store.acquire(key, 3) == nil)
      for (index, token) in tokens.enumerated() {
        #expect(try await store.release(key, token))
        #expect(try await !store.release(key, token))
        #expect(try await store.counts(key).numbers == [3, index + 1, 2 - index])
      }
      let next = try #require(try await store.acquire(key, 3))
      #expect(!tokens.contains(next))
    }

    @Test(arguments: SemaphoreKind.allCases)
    func anUnreconciledSemaphoreHasNoPermits(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "never")
      #expect(try await store.acquire(key, 3) == nil)
      #expect(try await store.renew(key, .uuid(), as: .pod("a")) == .lost(overLength: .zero))
      #expect(try await !store.release(key, .uuid()))
      #expect(try await !store.release(key, .uuid(), "u1"))
      let counts = try await store.counts(key)
      #expect(
        counts
          == SemaphoreCounts(
            length: nil, free: 0, inFlight: 0, stale: 0, oldest: nil, reclaimed: 0, lost: 0,
            overLength: .zero))
      #expect(try await store.permits(key).isEmpty)
      #expect(try await !store.keys(deadline: later).contains(key))
    }

    @Test(arguments: SemaphoreKind.allCases)
    func firstSidecarWithTheTokenBindsTheClaim(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "bound")
      let token = try await store.permit(key, of: 2)
      #expect(try await store.renew(key, token, as: .pod("a")) == .alive)
      #expect(try await store.renew(key, token, as: .pod("a", uid: "u1")) == .alive)
      for holder in [Holder.pod("copy", uid: "u2"), .pod("nobody")] {
        #expect(
          try await store.renew(key, token, as: holder) == .lost(overLength: .zero))
      }
      #expect(try await store.renew(key, token, as: .pod("a", uid: "u1")) == .alive)
      let permit = try await store.permit(key, token: token, deadline: later)
      #expect(permit?.holder == .pod("a", uid: "u1"))
      // Another Pod does not get the permit, and that is not counted as a loss.
      #expect(try await store.counts(key).lost == 0)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aPermitTakenWithAUIDIsBoundAtOnce(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "bound-at-once")
      let token = try await store.permit(key, of: 2, as: .pod("a", uid: "u1"))
      #expect(try await store.renew(key, token, as: .pod("b", uid: "u2")).isLost)
      #expect(try await !store.release(key, token))
      #expect(try await store.isInFlight(key, token))
    }
  }
}
