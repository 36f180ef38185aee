import Coordination
import PodContract
import Redis
import TestSupport
import Testing

extension StoreContractTests {
  /// With random operations, a store matches the in-memory store and never exceeds the length.
  @Suite(.sharedSemaphoreServers) struct SemaphoreModelTests {
    /// With one client, every result equals that of the in-memory store. The fixed seed reclaims
    /// permits together that expired in another order than they were taken.
    @Test(
      arguments: SemaphoreKind.redisVersions,
      [UInt64.random(in: 0 ... .max), 15_274_151_203_728_902_402])
    func redisMatchesTheInMemoryModel(kind: SemaphoreKind, seed: UInt64) async throws {
      let queue = try #require(SharedSemaphoreServers.queues[kind])
      var configuration = RedisSemaphoreStore.Configuration.withoutTimeout
      // Long enough that the test's real duration cannot make a holder stale.
      configuration.staleAfter = .seconds(100_000)
      try await withSemaphoreStores(on: queue.server, [configuration]) { queue in
        try await compare(
          SemaphoreSubject(store: queue.store) { try await queue.age($1, by: $0) }, seed)
      }
    }

    @Test(arguments: [UInt64.random(in: 0 ... .max)])
    func leasesMatchTheInMemoryModel(seed: UInt64) async throws {
      try await compare(subject(.kubernetes), seed)
    }

    private func compare(_ subject: SemaphoreSubject, _ seed: UInt64) async throws {
      let key = NamespacedKey(namespace: "model", key: "same-\(seed)")
      let clock = ManualTime(.running)
      let store = subject.store
      let model = MemorySemaphoreStore(staleAfter: store.staleAfter, time: clock)
      var random = SeededRandom(seed: seed)
      // Both stores' tokens of the same permit, and the Pod that it is for.
      var known: [(actual: Token, memory: Token, uid: String)] = []
      var length = 3
      for step in 0..<Soak.size(200, soaking: 1500) {
        let index = known.isEmpty ? nil : Int.random(in: known.indices, using: &random)
        switch Int.random(in: 0..<20, using: &random) {
        case 0:
          length = Int.random(in: 1...6, using: &random)
        case 1..<5:
          let counts = try await store.reconcile(key, length)
          expect(counts, like: try await model.reconcile(key, length), step)
        case 5..<10:
          let uid = "u\(step)"
          let holder = Holder.pod("p", uid: Bool.random(using: &random) ? uid : nil)
          let lifetime = store.staleAfter * [0.5, 1, 2][Int.random(in: 0..<3, using: &random)]
          let tokens = (
            try await store.acquire(key, length, as: holder, lifetime: lifetime),
            try await model.acquire(key, length, as: holder, lifetime: lifetime)
          )
          #expect((tokens.0 == nil) == (tokens.1 == nil), "step \(step)")
          if let actual = tokens.0, let memory = tokens.1 { known.append((actual, memory, uid)) }
        case 10..<14:
          guard let index else { continue }
          let uid = [known[index].uid, known[index].uid, "other"].randomElement(using: &random)
          let holder = Holder.pod("p", uid: uid)
          let results = (
            try await store.renew(key, known[index].actual, as: holder),
            try await model.renew(key, known[index].memory, as: holder)
          )
          #expect(results.0.isLost == results.1.isLost, "step \(step)")
          expect(results.0.overLength ?? .zero, like: results.1.overLength ?? .zero, step)
        case 14..<17:
          guard let index else { continue }
          let uid = [known[index].uid, nil, "other"].randomElement(using: &random) ?? nil
          let actual = try await store.release(key, known[index].actual, uid)
          #expect(try await model.release(key, known[index].memory, uid) == actual, "step \(step)")
        default:
          let duration = store.staleAfter * [0.1, 0.3, 0.7][Int.random(in: 0..<3, using: &random)]
          try await subject.advanceTime(duration, key)
          clock.advance(by: duration)
        }
        let counts = try await store.counts(key)
        expect(counts, like: try await model.counts(key), step)
        let orders = try await (store.permits(key).map(\.token), model.permits(key).map(\.token))
        #expect(
          orders.0.map { token in known.firstIndex { $0.actual == token } }
            == orders.1.map { token in known.firstIndex { $0.memory == token } }, "step \(step)")
      }
    }

    private func expect(_ left: SemaphoreCounts, like right: SemaphoreCounts, _ step: Int) {
      #expect(left.numbers == right.numbers, "step \(step)")
      #expect(
        [left.stale, left.reclaimed, left.lost] == [right.stale, right.reclaimed, right.lost],
        "step \(step)")
      expect(left.overLength, like: right.overLength, step)
    }

    /// The stores' clocks run on between two calls.
    private func expect(_ left: Duration, like right: Duration, _ step: Int) {
      #expect(abs((left - right) / .seconds(1)) < 60, "step \(step): \(left) \(right)")
    }

    /// Uses many concurrent clients and a clock that jumps.
    @Test(
      arguments: [.memory, .kubernetes] + SemaphoreKind.redisVersions,
      [UInt64.random(in: 0 ... .max)])
    func noMoreThanTheLengthAreEverInFlightAndNoPermitLeaks(
      kind: SemaphoreKind, seed: UInt64
    ) async throws {
      let subject = try subject(kind)
      let store = subject.store
      let key = NamespacedKey(namespace: "model", key: "many-\(seed)")
      let length = 7
      let rounds = Soak.size(30, soaking: 150)
      _ = try await store.reconcile(key, length)
      try await withThrowingDiscardingTaskGroup { group in
        for client in 0..<Soak.size(8, soaking: 24) {
          group.addTask {
            var random = SeededRandom(seed: seed &+ UInt64(client))
            let holder = Holder.pod("p\(client)", uid: "u\(client)")
            var tokens: Set<Token> = []
            for _ in 0..<rounds {
              switch Int.random(in: 0..<10, using: &random) {
              case 0..<3:
                let claim = Bool.random(using: &random) ? holder : .pod("p\(client)")
                if let token = try await store.acquire(key, length, as: claim) {
                  tokens.insert(token)
                }
              case 3..<5:
                let counts = try await store.reconcile(key, length)
                #expect(counts.free + counts.inFlight == length)
              case 5..<7:
                guard let token = tokens.randomElement(using: &random) else { continue }
                if try await store.renew(key, token, as: holder).isLost { tokens.remove(token) }
              case 7..<9:
                guard let token = tokens.randomElement(using: &random) else { continue }
                tokens.remove(token)
                if Bool.random(using: &random) {
                  _ = try await store.release(key, token, "u\(client)")
                  #expect(try await !store.release(key, token, "u\(client)"))
                } else {
                  store.releaseInBackground(key, token: token, podUID: "u\(client)")
                }
              default:
                if client == 0 { try await subject.advanceTime(store.staleAfter * 0.6, key) }
              }
              let counts = try await store.counts(key)
              #expect(counts.inFlight <= length && counts.free + counts.inFlight <= length)
            }
            // The remaining holders crash.
          }
        }
      }
      try await subject.advanceTime(store.staleAfter * 1.1, key)
      try await waitUntil("the released permits are free") {
        try await store.reconcile(key, length).numbers == [length, length, 0]
      }
      #expect(try await store.permits(key).isEmpty)
    }
  }
}
