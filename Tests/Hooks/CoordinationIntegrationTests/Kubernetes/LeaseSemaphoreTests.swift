import JSON
import PodContract
import Testing

@testable import Coordination

extension LeaseTests {
  /// Several replicas of a webhook whose permits are in Leases. They take no lock.
  @Suite struct LeaseSemaphoreTests {
    @Test func concurrentCallersGetExactlyLengthPermitsFromOneLease() async throws {
      try await LeaseCluster.with { cluster in
        let replicas = try await [cluster.addReplica(), cluster.addReplica(), cluster.addReplica()]
        let semaphores = replicas.map { Semaphore(store: $0.permits, time: $0.clock) }
        for length in [1, 2, 7] {
          let results = await semaphores.burst(of: 30, key, length: length)
          #expect(results.compactMap(\.error).isEmpty, "\(results.compactMap(\.error))")
          let tokens = results.compactMap(\.token)
          #expect(tokens.count == length)
          #expect(try await replicas[0].permits.counts(key).numbers == [length, 0, length])
          for token in tokens {
            let isReleased = try await replicas[0].permits.release(key, token)
            #expect(isReleased)
          }
        }
        // Late heartbeats start the store's periodic probe, which has a Lease of its own.
        let layout = LeaseLayout<SemaphoreState>(keyPrefix: "")
        let probe = layout.name(of: NamespacedKey(namespace: "_check", key: "writes"))
        let names = try await cluster.leases().compactMap { $0["metadata"]?["name"]?.string }
        #expect(names.filter { $0 != probe } == [layout.name(of: key)])
      }
    }
  }
}
