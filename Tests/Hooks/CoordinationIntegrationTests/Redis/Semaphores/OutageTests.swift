import Core
import LocalServers
import PodContract
import Redis
import TestSupport
import Testing

@testable import Coordination

/// No heartbeat can arrive during an outage, so every holder looks stale afterwards.
@Suite(.timeLimit(.minutes(3))) struct OutageTests {
  private let key = NamespacedKey(namespace: "team", key: "outage")

  private func makeStale(_ token: Token, _ queue: SemaphoreRedis) async throws {
    try await queue.direct.command("ZADD", "heartbeat/\(key)", "1", token.text)
  }

  @Test(arguments: [
    (30, 0, true), (30, 14, true), (300, 5, true), (60, 15, false), (29, 0, false), (0, 0, false),
  ])
  func anOutageGrantsHoldersAGracePeriod(
    outage: Int, endedAgo: Int, isExcuse: Bool
  ) {
    #expect(
      Outage(duration: .seconds(outage), endedAgo: .seconds(endedAgo))
        .explainsMissedRenewals(staleAfter: .seconds(120)) == isExcuse)
  }

  @Test func reclaimingIsSuspendedAfterAnOutage() async throws {
    var configuration = RedisSemaphoreStore.Configuration.withoutTimeout
    configuration.staleAfter = .seconds(4)
    try await withSemaphoreRedis(stores: [configuration], settings: .init(appendOnly: true)) {
      queue in
      let store = queue.store
      let token = try await store.permit(key, of: 1, as: .pod("a", uid: "a"))
      try await makeStale(token, queue)
      try await queue.server.kill()
      try await waitUntil("the store notices") {
        (store.connections[0].client as? RedisClient)?.isConnected == false
      }
      // An outage counts from a quarter of `staleAfter`.
      try await Task.sleep(for: configuration.staleAfter / 2)
      try await queue.server.restart()
      let key = key
      let counts = try await eventually("the store responds") { try? await store.reconcile(key, 1) }
      #expect(counts.numbers == [1, 0, 1])
      #expect(try await store.renew(key, token, as: .pod("a", uid: "a")) == .alive)
    }
  }

  @Test func aCommandThatAFrozenServerRunsLateReclaimsNothing() async throws {
    var configuration = RedisSemaphoreStore.Configuration.withoutTimeout
    configuration.staleAfter = .seconds(1)
    try await withSemaphoreRedis(stores: [configuration]) { queue in
      let store = queue.store
      let key = key
      let token = try await store.permit(key, of: 1, as: .pod("a", uid: "a"))
      try await queue.server.pause()
      let deadline = SystemTime().now + .milliseconds(100)
      await #expect(throws: StoreError.self) {
        try await store.reconcile(key, length: 2, deadline: deadline)
      }
      // Redis's own clock must pass this time, and a frozen server sends no event.
      try await Task.sleep(for: configuration.staleAfter)
      queue.server.resume()
      try await waitUntil("the late command has run") { try await store.counts(key).length == 2 }
      #expect(try await store.renew(key, token, as: .pod("a", uid: "a")) == .alive)
    }
  }

  /// Heartbeats still succeed, and no holder is reclaimed while writes are refused.
  @Test func aServerThatIsOutOfMemoryReclaimsNothing() async throws {
    try await withSemaphoreRedis { queue in
      let store = queue.store
      let silent = try await store.permit(key, of: 3, as: .pod("silent", uid: "silent"))
      let token = try await store.permit(key, of: 3, as: .pod("a", uid: "a"))
      try await makeStale(silent, queue)
      try await queue.direct.command("CONFIG", "SET", "maxmemory", "1")
      for _ in 0..<3 {
        #expect(try await store.renew(key, token, as: .pod("a", uid: "a")) == .alive)
        await #expect(throws: StoreError.self) { try await store.reconcile(key, 3) }
        await #expect(throws: StoreError.self) { try await store.acquire(key, 3) }
      }
      #expect(try await store.counts(key).numbers == [3, 1, 2])
      #expect(try await store.counts(key).reclaimed == 0)
      try await queue.direct.command("CONFIG", "SET", "maxmemory", "0")
      #expect(try await store.reconcile(key, 3).numbers == [3, 2, 1])
      #expect(try await store.counts(key).reclaimed == 1)
    }
  }

  @Test func aHolderThatStaysStaleIsReclaimed() async throws {
    var configuration = RedisSemaphoreStore.Configuration.withoutTimeout
    configuration.staleAfter = .seconds(2)
    try await withSemaphoreRedis(stores: [configuration], settings: .init(appendOnly: true)) {
      queue in
      let store = queue.store
      let token = try await store.permit(key, of: 1, as: .pod("a", uid: "a"))
      try await makeStale(token, queue)
      try await queue.restart()
      let key = key
      try await waitUntil("the permit is free again") {
        try await store.reconcile(key, 1).free == 1
      }
    }
  }
}
