import Coordination
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedServers) struct ReleasingTests {
    @Test(arguments: StoreKind.allCases)
    func onlyTheHolderReleases(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "released")
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      #expect(try await !store.release(key, token: .random(), podUID: "u1", deadline: later))
      #expect(try await !store.release(key, token: grant.token, podUID: "u2", deadline: later))
      #expect(try await !store.release(key, token: grant.token, podUID: nil, deadline: later))
      #expect(try await store.isHeld(key, by: grant.token))

      #expect(try await store.release(key, token: grant.token, podUID: "u1", deadline: later))
      #expect(try await store.isFree(key))
      #expect(try await !store.release(key, token: grant.token, podUID: "u1", deadline: later))
      let next = try await store.take(key).fencingToken
      #expect(kind.countsFencingTokens ? next == grant.fencingToken + 1 : next > grant.fencingToken)
    }

    @Test(arguments: StoreKind.allCases, [nil, "u1"])
    func anUnboundClaimIsReleasedByItsToken(kind: StoreKind, podUID: String?) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "claim-released-\(podUID ?? "")")
      let claim = try await store.take(key)
      #expect(try await store.release(key, token: claim.token, podUID: podUID, deadline: later))
      #expect(try await store.isFree(key))
    }

    @Test(arguments: StoreKind.allCases)
    func aBackgroundReleaseCompletes(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "given-back")
      let other = NamespacedKey(namespace: "team", key: "not-given-back")
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      let kept = try await store.take(other, as: .pod("a", uid: "u1"))
      store.releaseInBackground(other, token: kept.token, podUID: nil)
      store.releaseInBackground(other, token: kept.token, podUID: "u2")
      store.releaseInBackground(other, token: grant.token, podUID: "u1")
      store.releaseInBackground(key, token: grant.token, podUID: "u1")
      try await waitUntil("the lock is free") { try await store.isFree(key) }
      #expect(try await store.isHeld(other, by: kept.token))
    }

    @Test(arguments: StoreKind.allCases)
    func aBackgroundReleaseDoesNotAffectTheNextHolder(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "given-back-late")
      for _ in 0..<Soak.size(10, soaking: 50) {
        let first = try await store.take(key)
        _ = try await store.release(key, token: first.token, podUID: nil, deadline: later)
        store.releaseInBackground(key, token: first.token, podUID: nil)
        let second = try await store.take(key)
        store.releaseInBackground(key, token: first.token, podUID: nil)
        #expect(try await store.isHeld(key, by: second.token))
        #expect(try await store.release(key, token: second.token, podUID: nil, deadline: later))
      }
    }
  }
}
