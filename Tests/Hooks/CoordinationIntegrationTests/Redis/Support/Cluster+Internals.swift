import Redis

@testable import Coordination

extension RedlockStore {
  /// Whether every server responds on the store's own connections, which means that all earlier
  /// commands have run.
  func reachesAllServers() async -> Bool {
    for node in nodes {
      guard (try? await node.server.ping(timeout: .seconds(60))) != nil else { return false }
    }
    return true
  }
}

extension RedisClient {
  /// Preloads the scripts, so that their first use needs no second round trip.
  func loadScripts() async throws {
    for script in [
      RedlockScripts.acquireUnlessPromoted, RedlockScripts.release, RedlockScripts.raiseCounter,
    ] {
      try await command("SCRIPT", "LOAD", script.source)
    }
  }
}
