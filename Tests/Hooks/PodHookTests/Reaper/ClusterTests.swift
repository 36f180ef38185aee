import JSON
import Kubernetes
import LocalServers
import Testing

@testable import PodHook

@Suite("Reaper: with an API server", .timeLimit(.minutes(5)))
struct ClusterTests {
  @Test("A usurped Pod is deleted if a second read confirms it")
  func usurped() async throws {
    try await ReaperCluster.with { cluster in
      var seen: [ManagedPod] = []
      for name in ["holder", "usurped", "finished"] {
        let pod = try #require(
          try await cluster.client.pod(try await cluster.create(name, node: "node-1")))
        seen.append(try WatchedPods.managed(pod))
      }
      for pod in seen.dropFirst() { try await cluster.usurp(pod.reference.name) }
      try await cluster.report("finished", "Succeeded", ["terminated": ["exitCode": 0]])
      var deleted: [Bool] = []
      // On the second pass it is already terminating.
      for pod in seen + seen { deleted.append(try await cluster.deleter.delete(pod)) }
      #expect(deleted == [false, true, false, false, false, false])
      let ending = try await cluster.client.pod(seen[1].reference)
      #expect(ending?.isBeingDeleted == true)
    }
  }
}
