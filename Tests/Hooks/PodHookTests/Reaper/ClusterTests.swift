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

  @Test("A label is set and removed only on the Pod with the given UID")
  func labels() async throws {
    try await ReaperCluster.with { cluster in
      let (client, label) = (cluster.client, WatchedPods.identity.holderLabel)
      let pod = try await cluster.create("app", node: "node-1")
      try await client.setLabel(label, to: "true", of: pod)
      let namesake = PodReference(namespace: pod.namespace, name: pod.name, uid: "earlier")
      await #expect(throws: KubernetesError.self) {
        try await client.setLabel(label, to: nil, of: namesake)
      }
      #expect(try await client.pod(pod)?.label(label) == "true")
      try await client.setLabel(label, to: nil, of: pod)
      #expect(try await client.pod(pod)?.label(label) == nil)
      try await client.setLabel(
        label, to: nil, of: PodReference(namespace: pod.namespace, name: "gone", uid: "gone"))
    }
  }
}
