import Coordination
import Core
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedSemaphoreServers) struct SemaphoreInspectionTests {
    @Test(arguments: SemaphoreKind.allCases)
    func keysMayContainSpecialCharacters(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let keys = LockInspectionTests.specialKeys.map { NamespacedKey(namespace: "odd", key: $0) }
      var tokens: [NamespacedKey: Token] = [:]
      for key in keys { tokens[key] = try await store.permit(key, of: 1, as: .pod(key.key)) }
      let listed = try await store.keys(deadline: later).filter { $0.namespace == "odd" }
      #expect(Set(listed) == Set(keys))
      #expect(listed.count == keys.count)
      for key in keys {
        let permits = try await store.permits(key)
        #expect(permits.map(\.token) == [tokens[key]])
        #expect(permits.map(\.holder) == [.pod(key.key)])
        #expect(try await store.release(key, #require(tokens[key])))
        #expect(try await store.counts(key).numbers == [1, 1, 0])
      }
    }

    @Test(arguments: SemaphoreKind.allCases)
    func holdersAreListedByHeartbeatAge(kind: SemaphoreKind) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "team", key: "by-silence")
      var tokens: [Token] = []
      for pod in 0..<4 {
        tokens.append(try await store.permit(key, of: 9, as: .pod("p\(pod)", uid: "p\(pod)")))
        try await subject.advanceTime(store.staleAfter * 0.1, key)
      }
      _ = try await store.heartbeat(key, tokens[1], as: .pod("p1", uid: "p1"))
      let permits = try await store.permits(key)
      #expect(permits.map(\.token) == [tokens[0], tokens[2], tokens[3], tokens[1]])
      #expect(permits.map { $0.holder?.pod } == ["p0", "p2", "p3", "p1"])
      let first = try #require(permits.first)
      #expect(first.heartbeatAge >= store.staleAfter * 0.4)
      #expect(first.heartbeatAge < store.staleAfter * 0.9)
      #expect(try #require(permits.last).heartbeatAge < store.staleAfter * 0.1)
      let counts = try await store.counts(key)
      #expect(counts.oldest?.token == tokens[0])
      #expect(counts.oldest?.holder == .pod("p0", uid: "p0"))
      #expect(try #require(counts.oldest).heartbeatAge >= first.heartbeatAge)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func holderNamesMayContainSpecialCharacters(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "odd-holder")
      let holder = Holder(
        pod: "web-\u{1F511}-\"x\"\u{0}", isGeneratedName: true, podUID: "u1", node: "n 1",
        owner: "ReplicaSet/web-5d", since: 1_700_000_123)
      let token = try await store.permit(key, of: 1, as: holder)
      #expect(try await store.permit(key, token: token, deadline: later)?.holder == holder)
      #expect(try await store.permit(key, token: .uuid(), deadline: later) == nil)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func holdersAreListedAcrossPages(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let key = NamespacedKey(namespace: "team", key: "many")
      // A page has 1,000 entries.
      let most = kind == .kubernetes ? LeaseStoreConfiguration.maximumPermits : 2500
      let count = Soak.size(kind == .redis ? 1100 : 32, soaking: most)
      _ = try await store.reconcile(key, count)
      let tokens = try await withThrowingTaskGroup(of: [Token?].self) { group in
        let clients = 16
        for client in 0..<clients {
          group.addTask {
            var tokens: [Token?] = []
            for pod in stride(from: client, to: count, by: clients) {
              tokens.append(try await store.pop(key, count, as: .pod("p\(pod)")))
            }
            return tokens
          }
        }
        return try await group.reduce(into: Set()) { $0.formUnion($1) }
      }
      let start = time.now
      let permits = try await store.permits(key)
      // Each page is measured when it is read.
      let skew = time.now - start
      #expect(permits.count == count)
      #expect(Set(permits.map(\.token)) == tokens)
      #expect(Set(permits.map { $0.holder?.pod }).count == count)
      #expect(
        zip(permits, permits.dropFirst()).allSatisfy { $0.heartbeatAge >= $1.heartbeatAge - skew })
    }

    @Test(arguments: SemaphoreKind.allCases)
    func manyKeysAreListedInOrder(kind: SemaphoreKind) async throws {
      let store = try store(kind)
      let keys = (1000..<Soak.size(1021, soaking: 1300)).map {
        NamespacedKey(namespace: "listed", key: "\($0)")
      }
      var random = SeededRandom(seed: 1)
      for (index, key) in keys.enumerated().shuffled(using: &random) {
        // Some have only a queue, some only a permit in flight, some both.
        if index % 3 == 0 {
          _ = try await store.reconcile(key, 1)
        } else {
          _ = try await store.permit(key, of: index % 3)
        }
      }
      #expect(try await store.keys(deadline: later).filter { $0.namespace == "listed" } == keys)
    }

    @Test(arguments: SemaphoreKind.allCases)
    func aHealthyStorePassesItsChecks(kind: SemaphoreKind) async throws {
      try await store(kind).check(deadline: later)
    }
  }
}
