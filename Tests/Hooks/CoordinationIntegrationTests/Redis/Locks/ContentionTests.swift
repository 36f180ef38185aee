import Coordination
import Core
import LocalServers
import PodContract
import TestSupport
import Testing

@Suite struct ContentionTests {
  private static let key = NamespacedKey(namespace: "team", key: "contended")

  /// Ten contenders share each store. The stores list the servers in different orders, so that
  /// votes split.
  @Test(arguments: [1, 3])
  func exactlyOneContenderWinsEachRound(servers: Int) async throws {
    let stores = Array(
      repeating: RedlockStore.Configuration.withoutTimeout, count: Soak.size(4, soaking: 20))
    try await withCluster(servers, stores: stores) { cluster in
      var last: UInt64 = 0
      for round in 0..<Soak.size(4, soaking: 12) {
        let results = await withTaskGroup { group in
          for contender in 0..<10 * stores.count {
            group.addTask {
              let store = cluster.stores[contender % cluster.stores.count]
              return await Self.contend(on: store, as: "pod-\(contender)")
            }
          }
          return await group.reduce(into: []) { $0.append($1) }
        }
        let winners = results.compactMap { try? $0.get().grant }
        let errors = results.compactMap { result in
          if case .failure(let error) = result { error } else { nil }
        }
        #expect(winners.count == 1, "round \(round)")
        #expect(errors.isEmpty, "round \(round): \(errors.first?.description ?? "")")
        guard let winner = winners.first else { continue }
        // All other contenders saw the same winner.
        let owners = Set(results.compactMap { try? $0.get().owner?.record.token })
        #expect(owners == [winner.token], "round \(round)")
        #expect(winner.fencingToken > last, "round \(round)")
        last = winner.fencingToken
        #expect(
          try await cluster.store.release(
            Self.key, token: winner.token, podUID: nil, deadline: later))
        if round.isMultiple(of: 2) { try await cluster.waitUntilNothingIsLeft(of: Self.key) }
      }
    }
  }

  @Test func everyContenderEventuallyHoldsTheLock() async throws {
    let stores = Array(repeating: RedlockStore.Configuration.withoutTimeout, count: 8)
    try await withCluster(3, stores: stores) { cluster in
      let holderCounter = Observed(HolderCounter())
      let contenders = Soak.size(16, soaking: 40)
      try await withThrowingDiscardingTaskGroup { group in
        for contender in 0..<contenders {
          group.addTask {
            let store = cluster.stores[contender % 8]
            while true {
              let grant = try await Self.contend(on: store, as: "pod-\(contender)").get().grant
              guard let grant else {
                try await Task.sleep(for: .milliseconds(Int.random(in: 1...40)))
                continue
              }
              #expect(holderCounter.update { $0.take(grant) } == 1)
              await Task.yield()
              holderCounter.update { $0.holders -= 1 }
              #expect(
                try await store.release(
                  Self.key, token: grant.token, podUID: nil, deadline: later))
              return
            }
          }
        }
      }
      let given = holderCounter.current.tokens
      #expect(given.count == contenders)
      #expect(zip(given, given.dropFirst()).allSatisfy { $0 < $1 }, "\(given)")
    }
  }

  private struct HolderCounter: Sendable {
    var holders = 0
    var tokens: [UInt64] = []

    /// - Returns: how many hold the lock now.
    mutating func take(_ grant: LockGrant) -> Int {
      tokens.append(grant.fencingToken)
      holders += 1
      return holders
    }
  }

  private static func contend(
    on store: RedlockStore, as pod: String
  ) async -> Result<LockAcquisition, StoreError> {
    do throws(StoreError) {
      return .success(
        try await store.acquire(key, as: .pod(pod), ttl: .seconds(300), deadline: later))
    } catch {
      return .failure(error)
    }
  }
}
