import Coordination
import LocalServers
import PodContract
import Redis
import ServiceLifecycle
import TestSupport
import Testing

/// Partly acquired locks are released after a cancellation, a server restart and a shutdown. The
/// stopped clock keeps a slow restart from using up the five seconds of retries.
@Suite(.serialized) struct BackgroundReleaseTests {
  private let key = NamespacedKey(namespace: "team", key: "half-taken")

  @Test(arguments: [1, 3])
  func aCancelledAcquireLeavesNothing(servers: Int) async throws {
    try await withCluster(servers) { cluster in
      for server in cluster.servers { try await server.pause() }
      let store = cluster.store
      let error = try await withThrowingTaskGroup(of: StoreError.self) { group in
        group.addTask {
          try await storeError {
            try await store.acquire(key, as: .pod("a"), ttl: .seconds(300), deadline: later)
          }
        }
        group.cancelAll()
        return try #require(try await group.next())
      }
      #expect(error.kind == .cancelled)
      for server in cluster.servers { server.resume() }
      try await cluster.waitUntilNothingIsLeft(of: key)
    }
  }

  @Test func acquiresCancelledAtAnyMomentLeaveNothing() async throws {
    try await withCluster(3) { cluster in
      let store = cluster.store
      let keys = (0..<Soak.size(30, soaking: 150)).map {
        NamespacedKey(namespace: "team", key: "cancelled-\($0)")
      }
      for (turn, key) in keys.enumerated() {
        let attempt = Task {
          try await store.acquire(key, as: .pod("a"), ttl: .seconds(300), deadline: later)
        }
        for _ in 0..<(turn * 450 / keys.count) { await Task.yield() }
        attempt.cancel()
        switch await attempt.result {
        case .success(let acquisition):
          // It was granted before the cancellation, so the caller has to release it.
          let grant = try #require(acquisition.grant)
          store.releaseInBackground(key, token: grant.token, podUID: nil)
        case .failure(let error):
          #expect((error as? StoreError)?.kind == .cancelled)
        }
      }
      for key in keys { try await cluster.waitUntilNothingIsLeft(of: key) }
    }
  }

  @Test func aReleaseIsRetriedAfterAServerRestart() async throws {
    try await withCluster(1, settings: .init(appendOnly: true), clock: ManualTime(.stopped)) {
      cluster in
      let grant = try await cluster.store.take(key)
      try await cluster.servers[0].kill()
      try await waitUntil("the connection is gone") {
        (try? await cluster.store.check(deadline: later)) == nil
      }
      cluster.store.releaseInBackground(key, token: grant.token, podUID: nil)
      try await cluster.servers[0].restart()
      try await cluster.waitUntilConnected()
      try await cluster.waitUntilNothingIsLeft(of: key)
    }
  }

  @Test func aReleaseReachesAServerThatWasUnavailable() async throws {
    try await withCluster(3, settings: .init(appendOnly: true), clock: ManualTime(.stopped)) {
      cluster in
      let grant = try await cluster.store.take(key, as: .pod("a", uid: "u1"))
      try await cluster.replicate(grant, key)
      try await cluster.servers[2].kill()
      #expect(
        try await cluster.store.release(key, token: grant.token, podUID: "u1", deadline: later))
      try await cluster.servers[2].restart()
      try await cluster.waitUntilConnected()
      try await cluster.waitUntilNothingIsLeft(of: key)
    }
  }

  /// A release is retried if the server is temporarily busy.
  @Test func aReleaseIsRetriedOnABusyServer() async throws {
    try await withCluster(1, clock: ManualTime(.stopped)) { cluster in
      let redis = cluster.direct[0]
      let blocking = client(of: cluster.servers[0])
      try await withThrowingTaskGroup(of: Void.self) { group in
        defer { group.cancelAll() }
        group.addTask { try await blocking.run() }
        try await waitUntil("the second client is connected") { blocking.isConnected }
        try await redis.command("CONFIG", "SET", "lua-time-limit", "1")
        // Repeat until a release arrives while the script is running. Their order cannot be
        // controlled.
        try await waitUntil("a release was refused") {
          let grant = try await cluster.store.take(key)
          async let script = try? blocking.command("EVAL", "while true do end", "0")
          try await waitUntil("the server refuses") { (try? await redis.command("PING")) == nil }
          cluster.store.releaseInBackground(key, token: grant.token, podUID: nil)
          for _ in 0..<50 { _ = try? await cluster.store.check(deadline: later) }
          try await redis.command("SCRIPT", "KILL")
          _ = await script
          try await cluster.waitUntilNothingIsLeft(of: key)
          let statistics = try await redis.command("INFO", "commandstats").string ?? ""
          let line = statistics.split(whereSeparator: \.isNewline).first {
            $0.hasPrefix("cmdstat_evalsha:")
          }
          return line?.contains("rejected_calls=0") == false
        }
      }
    }
  }

  @Test func gracefulShutdownRunsQueuedReleases() async throws {
    try await withCluster(3) { cluster in
      let store = RedlockStore(
        clients: [eventLoopClients(cluster.servers.map(client))], configuration: .withoutTimeout,
        logger: .silent)
      let services = ServiceGroup(services: [store], logger: .silent)
      let keys = (0..<Soak.size(50, soaking: 300)).map {
        NamespacedKey(namespace: "team", key: "queued-\($0)")
      }
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await services.run() }
        var grants: [LockGrant] = []
        for key in keys { grants.append(try await store.take(key)) }
        for (key, grant) in zip(keys, grants) {
          store.releaseInBackground(key, token: grant.token, podUID: nil)
        }
        await services.triggerGracefulShutdown()
        try await group.waitForAll()
      }
      for key in keys { #expect(try await cluster.values(of: key) == [nil, nil, nil]) }
    }
  }

  @Test func shutdownCompletesWhenNoServerIsReachable() async throws {
    try await withCluster(3) { cluster in
      let store = RedlockStore(
        clients: [eventLoopClients(cluster.servers.map(client))], configuration: .withoutTimeout,
        logger: .silent)
      for server in cluster.servers { try await server.kill() }
      let services = ServiceGroup(services: [store], logger: .silent)
      for _ in 0..<20 { store.releaseInBackground(key, token: .random(), podUID: nil) }
      try await withDeadline(.seconds(60), "the store ends") {
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask { try await services.run() }
          await services.triggerGracefulShutdown()
          try await group.waitForAll()
        }
      }
    }
  }
}
