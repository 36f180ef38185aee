import Coordination
import EtcdClient
import LocalServers
import PodContract
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct EtcdSemaphoreModelTests {
  /// Random operations with changing lengths give the same results as the in-memory store, as long
  /// as no time passes.
  @Test(arguments: [UInt64.random(in: 0 ... .max)])
  func etcdMatchesTheInMemoryModel(seed: UInt64) async throws {
    try await withEtcdSemaphores(1, staleAfter: .seconds(600)) { _, stores in
      let model = MemorySemaphoreStore(staleAfter: .seconds(600), time: ManualTime(.running))
      let store = stores[0]
      let key = NamespacedKey(namespace: "model", key: "same")
      var random = SeededRandom(seed: seed)
      var known: [(etcd: Token, memory: Token, uid: String)] = []
      var length = 3
      for step in 0..<Soak.size(100, soaking: 600) {
        let index = known.isEmpty ? nil : Int.random(in: known.indices, using: &random)
        switch Int.random(in: 0..<18, using: &random) {
        case 0..<2: length = Int.random(in: 1...9, using: &random)
        case 2..<5:
          let numbers = try await store.reconcile(key, length).numbers
          #expect(try await model.reconcile(key, length).numbers == numbers, "step \(step)")
        case 5..<11:
          let uid = "u\(step)"
          let holder = Holder.pod("p", uid: Bool.random(using: &random) ? uid : nil)
          let tokens = (
            try await store.pop(key, length, as: holder),
            try await model.pop(key, length, as: holder)
          )
          #expect((tokens.0 == nil) == (tokens.1 == nil), "step \(step)")
          if let etcd = tokens.0, let memory = tokens.1 { known.append((etcd, memory, uid)) }
        case 11..<14:
          guard let index else { continue }
          let uid = [known[index].uid, known[index].uid, "other"].randomElement(using: &random)
          let holder = Holder.pod("p", uid: uid)
          let heartbeatResult = try await store.heartbeat(key, known[index].etcd, as: holder)
          #expect(
            try await model.heartbeat(key, known[index].memory, as: holder) == heartbeatResult,
            "step \(step)")
        default:
          guard let index else { continue }
          let uid = [known[index].uid, nil, "other"].randomElement(using: &random) ?? nil
          let isReleased = try await store.release(key, known[index].etcd, uid)
          #expect(
            try await model.release(key, known[index].memory, uid) == isReleased, "step \(step)")
        }
        let counts = try await store.counts(key)
        #expect(try await model.counts(key).numbers == counts.numbers, "step \(step)")
        #expect(counts.reclaimed == 0 && counts.lost == 0)
      }
    }
  }

  /// Concurrent clients request different lengths, and their holders crash.
  @Test(arguments: [UInt64.random(in: 0 ... .max)])
  func noPermitIsLostOrDuplicated(seed: UInt64) async throws {
    try await withEtcdSemaphores(1, stores: 3) { _, stores in
      let key = NamespacedKey(namespace: "model", key: "many")
      let most = 9
      _ = try await stores[0].reconcile(key, most)
      try await withThrowingDiscardingTaskGroup { group in
        for client in 0..<Soak.size(6, soaking: 18) {
          group.addTask {
            let store = stores[client % stores.count]
            var random = SeededRandom(seed: seed &+ UInt64(client))
            let holder = Holder.pod("p\(client)", uid: "u\(client)")
            var tokens: Set<Token> = []
            for _ in 0..<Soak.size(15, soaking: 80) {
              let length = client % 3 == 0 ? Int.random(in: 1...most, using: &random) : most
              switch Int.random(in: 0..<10, using: &random) {
              case 0..<4:
                let claim = Bool.random(using: &random) ? holder : .pod("p\(client)")
                if let token = try await store.pop(key, length, as: claim) { tokens.insert(token) }
              case 4..<6: _ = try await store.reconcile(key, length)
              case 6:
                guard let token = tokens.randomElement(using: &random) else { continue }
                if try await store.heartbeat(key, token, as: holder).isLost {
                  tokens.remove(token)
                }
              default:
                guard let token = tokens.randomElement(using: &random) else { continue }
                tokens.remove(token)
                if Bool.random(using: &random) {
                  _ = try await store.release(key, token, "u\(client)")
                  #expect(try await !store.release(key, token, "u\(client)"))
                } else {
                  store.releaseInBackground(key, token: token, podUID: "u\(client)")
                }
              }
              let counts = try await store.counts(key)
              #expect(counts.inFlight <= most && counts.free + counts.inFlight <= most)
            }
            // The remaining holders crash.
          }
        }
      }
      try await waitUntil("all are free") {
        try await stores[1].expirePermits(of: key)
        return try await stores[1].reconcile(key, most).numbers == [most, most, 0]
      }
      #expect(try await stores[2].permits(key).isEmpty)
    }
  }
}
