import Coordination
import Core
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedServers) struct LastHolderTests {
    private func returning(after first: Token) -> Holder {
      var holder = Holder.pod("a", uid: "u1")
      holder.firstGrantID = first.publicID
      return holder
    }

    private func isOutdated(_ holder: Holder, _ key: NamespacedKey, in store: any LockStore)
      async throws -> Bool
    {
      let result = try await store.acquire(
        key, as: holder, ttl: .seconds(300), waiter: Waiter(id: "a"), deadline: later)
      return if case .outdated = result { true } else { false }
    }

    @Test(arguments: StoreKind.allCases, [true, false])
    func aPodReturnsAsOftenAsNoOtherHasHadTheLock(kind: StoreKind, isClaim: Bool) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "returns-\(isClaim)")
      let first = try await store.take(key, as: isClaim ? .pod("a") : .pod("a", uid: "u1")).token
      #expect(try await store.renew(key, first, as: .pod("a", uid: "u1")).grant != nil)
      var token = first
      for _ in 0..<3 {
        #expect(try await store.release(key, token: token, podUID: "u1", deadline: later))
        token = try await store.take(key, as: returning(after: first)).token
      }
    }

    /// The other grant is a claim, another Pod's, or that of a request which this Pod sent before its first run.
    @Test(arguments: StoreKind.allCases, [nil, "u2", "u1"])
    func anyOtherGrantOutdatesAPod(kind: StoreKind, uid: String?) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "outdated-\(uid ?? "claim")")
      let first = try await store.take(key, as: .pod("a", uid: "u1")).token
      #expect(try await store.release(key, token: first, podUID: "u1", deadline: later))
      let other = try await store.take(key, as: .pod("b", uid: uid)).token
      #expect(try await isOutdated(returning(after: first), key, in: store))
      #expect(try await store.release(key, token: other, podUID: uid, deadline: later))
      #expect(try await isOutdated(returning(after: first), key, in: store))
      #expect(try await store.inspect(key, deadline: later).waiters.isEmpty)
    }

    @Test(arguments: StoreKind.allCases)
    func aMissingRecordOutdatesAPod(kind: StoreKind) async throws {
      let key = NamespacedKey(namespace: "team", key: "no-record")
      #expect(try await isOutdated(returning(after: Token("gone")), key, in: store(kind)))
    }
  }
}
