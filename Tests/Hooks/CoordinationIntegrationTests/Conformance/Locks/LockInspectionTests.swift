import Coordination
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedServers) struct LockInspectionTests {
    @Test(arguments: StoreKind.allCases)
    func theFencingTokenOutlastsItsHolderAndThenGrows(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "fenced")
      #expect(try await store.inspect(key, deadline: later).fencingToken == 0)
      let grant = try await store.take(key, as: .pod("a", uid: "u1"))
      #expect(try await store.inspect(key, deadline: later).fencingToken == grant.fencingToken)
      #expect(try await store.release(key, token: grant.token, podUID: "u1", deadline: later))
      let after = try await store.inspect(key, deadline: later)
      #expect(after.fencingToken == (kind == .etcd ? 0 : grant.fencingToken))
      #expect(try await !store.keys(deadline: later).contains(key))
      let next = try await store.take(key).fencingToken
      #expect(kind.countsFencingTokens ? next == grant.fencingToken + 1 : next > grant.fencingToken)
    }
  }
}
