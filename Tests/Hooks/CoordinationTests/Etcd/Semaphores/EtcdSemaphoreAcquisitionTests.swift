import Coordination
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

/// Several replicas of a webhook whose permits are in etcd. They take no lock.
@Suite(.timeLimit(.minutes(5))) struct EtcdSemaphoreAcquisitionTests {
  private let key = NamespacedKey(namespace: "team", key: "taken")

  private func withReplicas(
    members: Int, _ body: ([Semaphore], [EtcdSemaphoreStore]) async throws -> Void
  ) async throws {
    try await withEtcdSemaphores(members, stores: 2) { _, stores in
      try await body(stores.map { Semaphore(store: $0, time: time) }, stores)
    }
  }

  @Test func concurrentCallersWithinTheLengthAllSucceed() async throws {
    let count = Soak.size(24, soaking: 100)
    try await withReplicas(members: Soak.size(1, soaking: 3)) { replicas, stores in
      let results = await replicas.burst(of: count, key, length: count)
      #expect(results.compactMap(\.error).isEmpty, "\(results.compactMap(\.error))")
      #expect(Set(results.compactMap(\.token)).count == count)
      let next = try await replicas[0].take(key, count)
      #expect(next.counts?.numbers == [count, 0, count])
      #expect(try await stores[1].counts(key).numbers == [count, 0, count])
    }
  }

  @Test func exactlyLengthCallersAreGranted() async throws {
    try await withReplicas(members: 1) { replicas, stores in
      for length in [1, 2, 7] {
        let results = await replicas.burst(of: Soak.size(14, soaking: 60), key, length: length)
        #expect(results.compactMap(\.error).isEmpty, "\(results.compactMap(\.error))")
        let tokens = results.compactMap(\.token)
        #expect(tokens.count == length)
        for token in tokens {
          let isReleased = try await stores[0].release(key, token)
          #expect(isReleased)
        }
      }
    }
  }
}
