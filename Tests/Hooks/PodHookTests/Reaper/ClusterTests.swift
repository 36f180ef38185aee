import JSON
import Kubernetes
import LocalServers
import Testing

@testable import PodHook

@Suite("Reaper: with an API server", .timeLimit(.minutes(5)))
struct ClusterTests {
  @Test("A Pod that runs without its lock is deleted if it still does when it is looked at again")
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
      // The second time it is on its way out already.
      for pod in seen + seen { deleted.append(try await cluster.deleter.delete(pod)) }
      #expect(deleted == [false, true, false, false, false, false])
      let ending = try await cluster.client.pod(seen[1].reference)
      #expect(ending?.isBeingDeleted == true)
    }
  }
}
