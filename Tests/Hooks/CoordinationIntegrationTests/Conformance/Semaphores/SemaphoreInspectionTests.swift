import Coordination
import Core
import PodContract
import TestSupport
import Testing

extension StoreContractTests {
  @Suite(.sharedSemaphoreServers) struct SemaphoreInspectionTests {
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
      _ = try await store.renew(key, tokens[1], as: .pod("p1", uid: "p1"))
      let permits = try await store.permits(key)
      #expect(permits.map(\.token) == [tokens[0], tokens[2], tokens[3], tokens[1]])
      #expect(permits.map { $0.holder?.pod } == ["p0", "p2", "p3", "p1"])
      let first = try #require(permits.first)
      #expect(first.renewalAge >= store.staleAfter * 0.4)
      #expect(first.renewalAge < store.staleAfter * 0.9)
      #expect(try #require(permits.last).renewalAge < store.staleAfter * 0.1)
      let counts = try await store.counts(key)
      #expect(counts.oldest?.token == tokens[0])
      #expect(counts.oldest?.holder == .pod("p0", uid: "p0"))
      #expect(try #require(counts.oldest).renewalAge >= first.renewalAge)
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
              tokens.append(try await store.acquire(key, count, as: .pod("p\(pod)")))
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
        zip(permits, permits.dropFirst()).allSatisfy { $0.renewalAge >= $1.renewalAge - skew })
    }
  }
}
