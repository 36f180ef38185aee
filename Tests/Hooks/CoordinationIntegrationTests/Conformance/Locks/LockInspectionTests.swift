import Coordination
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedServers) struct LockInspectionTests {
    /// Keys with characters that are special in shells, patterns, paths or Unicode.
    static let specialKeys = [
      "*", "a*", "[ab]", "?", "\\", "\\*", "^", "a b", " ", "a/b", "a/", "/a", "//", "é",
      "e\u{301}",
      "\u{301}x", "鍵", "🔑", "\"", "'", "{a}", "a\nb", "a\r\nb", "\u{0}", "-", "_fence", "$", "%2F",
      String(repeating: "k", count: 5000),
    ]

    @Test(arguments: StoreKind.allCases)
    func keysMayContainSpecialCharacters(kind: StoreKind) async throws {
      let store = try store(kind)
      let keys = Self.specialKeys.map { NamespacedKey(namespace: "odd", key: $0) }
      var grants: [NamespacedKey: LockGrant] = [:]
      // Hold all at once, to show that none collide.
      for key in keys { grants[key] = try await store.take(key, as: .pod(key.key)) }
      #expect(grants.count == keys.count)
      let listed = try await store.keys(deadline: later).filter { $0.namespace == "odd" }
      #expect(Set(listed) == Set(keys))
      #expect(listed.count == keys.count)
      for key in keys {
        let owner = try await store.acquire(key, as: .pod("b"), ttl: .seconds(9), deadline: later)
          .owner
        #expect(owner?.record.token == grants[key]?.token)
        #expect(owner?.record.holder?.pod == key.key)
        let token = try #require(grants[key]?.token)
        #expect(try await store.release(key, token: token, podUID: nil, deadline: later))
        #expect(try await store.isFree(key))
      }
    }

    @Test(arguments: StoreKind.allCases)
    func anUnknownLockIsReportedAsFree(kind: StoreKind) async throws {
      let snapshot = try await store(kind).inspect(
        NamespacedKey(namespace: "team", key: "never"), deadline: later)
      #expect(snapshot.owner == nil)
      #expect(snapshot.fencingToken == 0)
    }

    @Test(arguments: StoreKind.allCases)
    func inspectingShowsTheHolderAndChangesNothing(kind: StoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "looked-at")
      let holder = Holder(
        pod: "web-\u{1F511}-\"x\"", isGeneratedName: true, podUID: "u1", node: "n 1",
        owner: "ReplicaSet/web-5d", since: 1_700_000_123)
      let grant = try await store.take(key, as: holder)
      for _ in 0..<3 {
        let snapshot = try await store.inspect(key, deadline: later)
        #expect(snapshot.owner?.record == LockRecord(token: grant.token, holder: holder))
        #expect(snapshot.fencingToken == grant.fencingToken)
      }
      #expect(try await store.keys(deadline: later).contains(key))
      #expect(try await store.release(key, token: grant.token, podUID: "u1", deadline: later))
      let after = try await store.inspect(key, deadline: later)
      #expect(after.owner == nil)
      #expect(after.fencingToken == (kind == .etcd ? 0 : grant.fencingToken))
      #expect(try await !store.keys(deadline: later).contains(key))
    }

    @Test(arguments: StoreKind.allCases)
    func manyKeysAreListedInOrder(kind: StoreKind) async throws {
      let store = try store(kind)
      let keys = (1000..<Soak.size(1040, soaking: 1400)).map {
        NamespacedKey(namespace: "listed", key: "\($0)")
      }
      var random = SeededRandom(seed: 1)
      for key in keys.shuffled(using: &random) { _ = try await store.take(key) }
      #expect(try await store.keys(deadline: later).filter { $0.namespace == "listed" } == keys)
    }

    @Test(arguments: StoreKind.allCases)
    func aHealthyStorePassesItsChecks(kind: StoreKind) async throws {
      try await store(kind).check(deadline: later)
    }
  }
}
