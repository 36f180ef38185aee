import Coordination
import Core
import LocalServers
import PodContract
import TestSupport
import Testing

/// Several replicas of a webhook, each with connections of its own.
@Suite(.serialized) struct SemaphoreAcquisitionTests {
  private let key = NamespacedKey(namespace: "team", key: "taken")

  /// - Parameter lockServers: With 0, the lock is on the semaphore's Redis server, under a prefix.
  private func withReplicas(
    _ count: Int, lockServers: Int = 1, clock: any TimeSource = SystemTime(),
    _ body: ([Semaphore], SemaphoreRedis, Cluster) async throws -> Void
  ) async throws {
    let locks = Array(repeating: RedlockStore.Configuration.withoutTimeout, count: count)
    let queues = Array(repeating: RedisSemaphoreStore.Configuration.withoutTimeout, count: count)
    try await withCluster(lockServers, stores: locks) { cluster in
      try await withSemaphoreRedis(stores: queues) { queue in
        let replicas = zip(queue.stores, cluster.stores).map {
          Semaphore(store: $0, locks: $1, name: "at-least-semaphore-pod-hook", time: clock)
        }
        try await body(replicas, queue, cluster)
      }
    }
  }

  @Test(arguments: [1, 3])
  func aHundredConcurrentCallersGetAHundredPermits(lockServers: Int) async throws {
    try await withReplicas(2, lockServers: lockServers) { replicas, queue, cluster in
      let results = await replicas.burst(of: 100, key, length: 100)
      #expect(results.compactMap(\.error).isEmpty, "\(results.compactMap(\.error))")
      #expect(Set(results.compactMap(\.token)).count == 100)
      let next = try await replicas[0].take(key, 100)
      #expect(next.counts?.numbers == [100, 0, 100])
      #expect(next.counts?.oldest?.holder?.pod.hasPrefix("p") == true)
      #expect(try await queue.store.counts(key).numbers == [100, 0, 100])
      // Nothing is left of the lock.
      try await cluster.waitUntilNothingIsLeft(of: key)
    }
  }

  @Test func exactlyLengthCallersAreGranted() async throws {
    try await withReplicas(3) { replicas, queue, _ in
      for length in [1, 2, 7] {
        let results = await replicas.burst(of: 60, key, length: length)
        #expect(results.compactMap(\.error).isEmpty)
        let tokens = results.compactMap(\.token)
        #expect(tokens.count == length)
        // Refused callers get accurate counts.
        #expect(
          results.compactMap { try? $0.get().counts?.numbers }
            .allSatisfy { $0 == [length, 0, length] })
        for token in tokens {
          let isReleased = try await queue.store.release(key, token)
          #expect(isReleased)
        }
      }
    }
  }

  @Test func releasedPermitsAreAcquiredAgain() async throws {
    try await withReplicas(2) { replicas, queue, _ in
      let key = key
      let holders = Observed((now: 0, most: 0))
      try await withThrowingDiscardingTaskGroup { group in
        for pod in 0..<Soak.size(10, soaking: 24) {
          group.addTask {
            for _ in 0..<Soak.size(3, soaking: 8) {
              var token: Token?
              while token == nil {
                token = try await replicas[pod % 2].take(key, 3, as: .pod("p\(pod)")).token
                if token == nil { try await Task.sleep(for: .milliseconds(Int.random(in: 1...20))) }
              }
              holders.update {
                $0.now += 1
                $0.most = max($0.most, $0.now)
              }
              await Task.yield()
              holders.update { $0.now -= 1 }
              let taken = try #require(token)
              #expect(try await queue.stores[pod % 2].release(key, taken))
            }
          }
        }
      }
      #expect((1...3).contains(holders.current.most))
      #expect(try await queue.store.counts(key).numbers == [3, 3, 0])
    }
  }

  @Test func theLastRequestedLengthWins() async throws {
    try await withReplicas(2) { replicas, queue, _ in
      #expect(try await replicas[0].take(key, 1).token != nil)
      #expect(try await replicas[1].take(key, 1).counts?.numbers == [1, 0, 1])
      #expect(try await replicas[1].take(key, 2).token != nil)
      let counts = try await replicas[0].resize(
        key, to: 5, lockTTL: .seconds(30), deadline: later)
      #expect(counts.numbers == [5, 3, 2])
      #expect(try await replicas[0].take(key, 1).counts?.numbers == [1, 0, 2])
      #expect(try await queue.store.counts(key).numbers == [1, 0, 2])
    }
  }

  @Test func aStaleHoldersPermitGoesToTheNextCaller() async throws {
    try await withReplicas(1) { replicas, queue, _ in
      let first = try #require(try await replicas[0].take(key, 1, as: .pod("a", uid: "u1")).token)
      #expect(try await replicas[0].take(key, 1).token == nil)
      // The requested lifetime applies until the first heartbeat.
      try await queue.age(key, by: .seconds(61))
      #expect(try await replicas[0].take(key, 1, as: .pod("b", uid: "u2")).token != nil)
      #expect(try await queue.store.renew(key, first, as: .pod("a", uid: "u1")).isLost)
    }
  }

  // MARK: Another client holds the lock

  @Test func aLockWhoseHolderCrashedIsWaitedFor() async throws {
    try await withReplicas(2) { replicas, _, cluster in
      let crashed = LockRecord(
        token: .random(), holder: Holder(pod: "", owner: "at-least-semaphore-pod-hook", since: 1))
      let start = time.now
      try await cluster.direct[0].command("SET", "\(key)", crashed.text, "PX", "500")
      let results = await replicas.burst(of: 10, key, length: 10)
      #expect(time.now >= start + .milliseconds(490))
      #expect(results.compactMap(\.token).count == 10)
    }
  }

  @Test func atTheDeadlineTheHolderOfTheLockIsNamed() async throws {
    try await withReplicas(1, clock: ManualTime(.skipping(atLeast: .seconds(3600)))) {
      replicas, queue, cluster in
      _ = try await cluster.stores[0].take(
        key, as: Holder(pod: "", owner: "somebody", since: 1), ttl: .seconds(600))
      let error = try await semaphoreError {
        try await replicas[0].take(key, 3)
      }
      #expect(error.isLockHeld)
      #expect(error.description.contains("somebody") && error.description.contains("\(key)"))
      #expect((400...600).contains { error.description.contains("expires in \($0) s") })
      #expect(try await queue.store.counts(key).length == nil)
      // A lock of another implementation is waited for too.
      try await cluster.direct[0].command("SET", "\(key)", "bare-token")
      let other = try await semaphoreError {
        try await replicas[0].take(key, 3)
      }
      #expect(other.description.contains("another implementation"))
      #expect(other.description.contains("has no TTL"))
      try await cluster.direct[0].command("DEL", "\(key)")
      #expect(try await replicas[0].take(key, 3).token != nil)
    }
  }

  @Test(arguments: [Holder.pod("web-1"), .pod("web-2", uid: "u1"), .pod("", uid: "u1")])
  func aLockOfTheOtherHookIsRefusedAtOnce(holder: Holder) async throws {
    try await withReplicas(1) { replicas, _, cluster in
      let grant = try await cluster.stores[0].take(key, as: holder)
      let error = try await semaphoreError { try await replicas[0].take(key, 3) }
      guard case .foreignLock(key, by: holder) = error else { throw error }
      #expect(error.description.contains("--key-prefix"))
      #expect(error.description.contains("exactly-one-pod-hook"))
      #expect(error.description.contains(holder.pod.isEmpty ? "a Pod" : holder.pod))
      #expect(try await cluster.stores[0].isHeld(key, by: grant.token))
    }
  }

  // MARK: Server failures

  @Test func unavailableStoresAreReportedAndNothingLeaks() async throws {
    try await withReplicas(1) { replicas, queue, cluster in
      let key = key
      _ = try await queue.store.reconcile(key, 5)
      for server in [queue.server, cluster.servers[0]] {
        try await server.pause()
        // A stall can use the deadline up before a request reaches the paused server.
        try await waitUntil("an error names the server") {
          let results = await withTaskGroup { group in
            for _ in 0..<20 {
              group.addTask {
                await replicas[0].result(key, 5, deadline: time.now + .milliseconds(500))
              }
            }
            return await group.reduce(into: []) { $0.append($1) }
          }
          #expect(results.compactMap(\.token).isEmpty)
          return results.compactMap(\.error).contains { $0.description.contains(server.address) }
        }
        server.resume()
        try await waitUntil("all is free again") {
          let taken = await replicas[0].result(key, 5).token
          guard let taken else { return false }
          guard try await queue.store.release(key, taken) else { return false }
          return try await queue.store.counts(key).numbers == [5, 5, 0]
        }
      }
    }
  }

  @Test func acquisitionsCancelledAtAnyMomentLeaveNothing() async throws {
    try await withReplicas(2) { replicas, queue, cluster in
      let key = key
      var random = SeededRandom(seed: 1)
      for yields in stride(from: 0, to: 400, by: Soak.size(16, soaking: 4)) {
        let attempts = (0..<4).map { pod in
          Task { await replicas[pod % 2].result(key, 1000, as: .pod("p\(pod)")) }
        }
        for _ in 0..<yields { await Task.yield() }
        for attempt in attempts.shuffled(using: &random) { attempt.cancel() }
        for attempt in attempts {
          let result = await attempt.value
          if let token = result.token {
            queue.store.releaseInBackground(key, token: token, podUID: nil)
          }
          if let error = result.error { #expect(error.isCancelled, "\(error)") }
        }
      }
      for replica in replicas { #expect(try await replica.take(key, 1000).token != nil) }
      try await waitUntil("all others are free") {
        try await queue.store.counts(key).numbers == [1000, 998, 2]
      }
      try await cluster.waitUntilNothingIsLeft(of: key)
    }
  }
}
