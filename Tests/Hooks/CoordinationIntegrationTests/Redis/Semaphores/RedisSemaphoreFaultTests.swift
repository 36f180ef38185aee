import Coordination
import Core
import LocalServers
import Logging
import NIOPosix
import PodContract
import Redis
import ServiceLifecycle
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(5))) struct RedisSemaphoreFaultTests {
  private let key = NamespacedKey(namespace: "team", key: "fault")

  private func waitUntilAllAreFree(_ queue: SemaphoreRedis, of length: Int) async throws {
    let key = key
    try await waitUntil("all permits are free") { try await queue.numbers(key) == [length, 0] }
  }

  @Test func acknowledgedWritesSurviveAServerCrash() async throws {
    try await withSemaphoreRedis(settings: .init(appendOnly: true)) { queue in
      let store = queue.store
      var held: [Token: Holder] = [:]
      for round in 0..<4 {
        for pod in 0..<3 {
          let holder = Holder.pod("p\(round)-\(pod)", uid: "p\(round)-\(pod)")
          held[try await store.permit(key, of: 20, as: holder)] = holder
        }
        if let (token, holder) = held.min(by: { $0.value.pod < $1.value.pod }) {
          #expect(try await store.release(key, token, holder.podUID))
          held[token] = nil
        }
        // Do this before the first outage, which suspends reclaiming.
        if round == 0 {
          let newest = held.max { $0.value.pod < $1.value.pod }
          let (token, holder) = try #require(newest)
          try await queue.direct.command("ZADD", "heartbeat/\(key)", "1", token.text)
          #expect(try await store.reconcile(key, 20).reclaimed == 1)
          held[token] = nil
          try await queue.restart()
          #expect(try await store.renew(key, token, as: holder).isLost)
        } else {
          try await queue.restart()
        }
        let counts = try await store.counts(key)
        #expect(counts.numbers == [20, 20 - held.count, held.count])
        #expect(Set(try await store.permits(key).map(\.token)) == Set(held.keys))
        for (token, holder) in held {
          #expect(try await store.renew(key, token, as: holder) == .alive)
        }
      }
      #expect(try await store.counts(key).lost == 1)
    }
  }

  @Test func aPopWithALostResponseIsReleased() async throws {
    try await withSemaphoreRedis(stores: [.commandTimeout(.milliseconds(300))]) { queue in
      let store = queue.store
      let key = key
      try await waitUntil("the queue is reconciled") {
        (try? await store.reconcile(key, 5))?.numbers == [5, 5, 0]
      }
      // Otherwise the late pops would end in NOSCRIPT, and take nothing.
      try await waitUntil("the server knows the script") {
        guard let token = try? await store.acquire(key, 5) else { return false }
        store.releaseInBackground(key, token: token, podUID: nil)
        return true
      }
      try await waitUntilAllAreFree(queue, of: 5)
      try await queue.server.pause()
      let errors = try await withThrowingTaskGroup(of: StoreError.self) { group in
        for pod in 0..<5 {
          group.addTask {
            try await storeError { try await store.acquire(key, 5, as: .pod("p\(pod)", uid: "u")) }
          }
        }
        return try await group.reduce(into: []) { $0.append($1) }
      }
      #expect(errors.allSatisfy { $0.kind == .noQuorum && $0.failures.count == 1 })
      #expect(errors.allSatisfy { $0.failures.first?.address == queue.server.address })
      queue.server.resume()
      try await waitUntilAllAreFree(queue, of: 5)
    }
  }

  @Test func popsCancelledAtAnyMomentLeaveNothing() async throws {
    try await withSemaphoreRedis { queue in
      let store = queue.store
      _ = try await store.reconcile(key, 200)
      for yields in stride(from: 0, to: 450, by: Soak.size(15, soaking: 3)) {
        let key = key
        let attempt = Task { try await store.acquire(key, 200) }
        for _ in 0..<yields { await Task.yield() }
        attempt.cancel()
        switch await attempt.result {
        case .success(let token):
          store.releaseInBackground(key, token: try #require(token), podUID: nil)
        case .failure(let error): #expect((error as? StoreError)?.kind == .cancelled)
        }
      }
      try await waitUntilAllAreFree(queue, of: 200)
    }
  }

  @Test func aPermitReleaseIsRetriedAfterAServerRestart() async throws {
    // On a stopped clock, a slow restart cannot use up the time for which a release is retried.
    try await withSemaphoreRedis(settings: .init(appendOnly: true), clock: ManualTime(.stopped)) {
      queue in
      let token = try await queue.store.permit(key, of: 3)
      try await queue.server.kill()
      try await waitUntil("the connection is gone") {
        (try? await queue.store.check(deadline: later)) == nil
      }
      queue.store.releaseInBackground(key, token: token, podUID: nil)
      try await queue.server.restart()
      try await waitUntilAllAreFree(queue, of: 3)
    }
  }

  @Test func gracefulShutdownRunsQueuedReleases() async throws {
    let length = Soak.size(50, soaking: 300)
    try await withSemaphoreRedis { queue in
      let store = RedisSemaphoreStore(
        clients: [(MultiThreadedEventLoopGroup.singleton.any(), client(of: queue.server))],
        configuration: .withoutTimeout, logger: .silent)
      let services = ServiceGroup(services: [store], logger: .silent)
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await services.run() }
        _ = try await store.reconcile(key, length)
        for _ in 0..<length {
          let token = try #require(try await store.acquire(key, length))
          store.releaseInBackground(key, token: token, podUID: nil)
        }
        await services.triggerGracefulShutdown()
        try await group.waitForAll()
      }
      #expect(try await queue.numbers(key) == [length, 0])
    }
  }

  @Test func theDeadlineBoundsCallsToAnUnreachableServer() async throws {
    try await withSemaphoreRedis { queue in
      _ = try await queue.store.reconcile(key, 3)
      try await queue.server.pause()
      // The command timeout is an hour, so only the deadlines can end the calls.
      for error in [
        try await storeError {
          try await queue.store.reconcile(key, length: 3, deadline: time.now + .milliseconds(100))
        },
        try await storeError {
          try await queue.store.keys(deadline: time.now + .milliseconds(100))
        },
        try await storeError {
          try await queue.store.check(deadline: time.now + .milliseconds(100))
        },
      ] {
        #expect(error.kind == .noQuorum)
      }
      let findings = await queue.store.findings(deadline: time.now + .milliseconds(100))
      #expect(findings.map(\.kind) == [.unreachable])
    }
  }
}

extension SemaphoreRedis {
  /// Returns once all clients have reconnected.
  func restart() async throws {
    try await server.restart()
    try await waitUntil("all are connected again") {
      guard (try? await direct.command("PING")) != nil else { return false }
      return (try? await store.check(deadline: later)) != nil
    }
  }

  /// The server's numbers of free and in-flight permits, or -1 while it does not respond.
  fileprivate func numbers(_ key: NamespacedKey) async throws -> [Int] {
    let free = try? await direct.command("LLEN", "queue/\(key)").integer
    let busy = try? await direct.command("ZCARD", "heartbeat/\(key)").integer
    return [Int(free ?? -1), Int(busy ?? -1)]
  }
}
