import JSON
import Kubernetes
import LocalServers
import Testing

@testable import PodHook

@Suite("Reaper: with an API server", .timeLimit(.minutes(5)))
struct ClusterTests {
  @Test("Locks are free soon after the proof that their Pods have stopped, and only then")
  func locks() async throws {
    try await PlayedCluster.with { cluster in
      // As most do, its sidecar gives the lock back before the Pod has ended.
      let tidy = try await cluster.create("tidy", node: "node-1")
      try await cluster.giveBack(tidy.name)
      _ = try await cluster.create("finished", node: "node-1")
      for name in ["tidy", "finished"] {
        try await cluster.report(name, "Succeeded", ["terminated": ["exitCode": 0]])
      }
      // From here on the reaper watches.
      _ = try await cluster.free("finished")

      let deleted = try await cluster.create("deleted", node: "node-1")
      let forced = try await cluster.create("forced", node: "node-1")
      let unbound = try await cluster.create("unbound", node: nil)
      _ = try await cluster.create("last", node: "node-1")

      try await cluster.forceDeletion(of: forced.name)
      // Stays until its kubelet has ended it.
      let isDeleted = try await cluster.client.delete(deleted)
      #expect(isDeleted)
      let isGone = try await cluster.client.delete(unbound)
      #expect(isGone)
      _ = try await cluster.free(unbound.name)
      let isKept = try await cluster.isLocked(deleted.name)
      #expect(isKept)

      try await cluster.end(deleted.name)
      var waits = [try await cluster.free(deleted.name)]
      try await cluster.report("last", "Succeeded", ["terminated": ["exitCode": 0]])
      waits.append(try await cluster.free("last"))
      // One of them at least without other work on this machine in its way.
      #expect(try #require(waits.min()) < .seconds(2), "\(waits)")

      let isProtected = try await cluster.isLocked(forced.name)
      #expect(isProtected, "a forced deletion proves nothing")
      try await withDeadline(.seconds(60), "the event of the release") {
        while try await !cluster.events(of: deleted).contains("LockReleased") {
          try await Task.sleep(for: .milliseconds(50))
        }
      }
      // Events are reported one after the other.
      let others = try await cluster.events(of: tidy)
      #expect(!others.contains("LockReleased"), "the reaper has released nothing there")
    }
  }

  @Test("A Pod that runs without its lock is deleted if it still does when it is looked at again")
  func usurped() async throws {
    try await PlayedCluster.with { cluster in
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
      for pod in seen + seen { deleted.append(try await cluster.deletion.delete(pod)) }
      #expect(deleted == [false, true, false, false, false, false])
      let ending = try await cluster.client.pod(seen[1].reference)
      #expect(ending?.isBeingDeleted == true)
    }
  }
}
