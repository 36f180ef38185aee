import LocalKubelet
import LocalServers
import TestSupport

extension Contenders {
  /// Loses all data of one Redis server while a Pod that nobody harms has the lock and its number on
  /// all others: what is guaranteed needs no more.
  func empty(_ server: RedisServer) async throws {
    try await poll("the guardian is admitted") { () -> Void? in
      do {
        return try await self.live("guardian", waits: true) { pod in
          try await self.waitUntilEverywhere(pod)
          try await server.restart(empty: true)
          // The next renewal puts both back.
          try await self.waitUntilEverywhere(pod)
        }
      } catch let refusal as PodRefusal where refusal.code == 500 {
        // The webhook reached no store.
        return nil
      } catch let error as LocalKubeletError where error.kind == .webhook {
        // The webhook was restarting.
        return nil
      }
    }
  }

  private func waitUntilEverywhere(_ pod: RunningPod) async throws {
    let (cluster, key) = (cluster, "team-a/\(Self.key)")
    try await poll("all servers have the guardian's lock") {
      () -> Bool? in
      guard let token = try? await pod.lock().fencingToken else { return nil }
      for server in cluster.redis {
        let holder = try? await cluster.ask(server, "GET", key).first
        let counter = try? await cluster.ask(server, "GET", "_fence/\(key)").first
        guard let holder, holder.contains(pod.uid), let counter = counter.flatMap({ Int($0) }),
          counter >= token
        else { return nil }
      }
      return true
    }
  }
}
