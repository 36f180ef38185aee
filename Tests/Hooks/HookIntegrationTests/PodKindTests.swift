import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Special Pods: with `hostNetwork`, two hooks, a startup gate, or a late start.
@Suite(.serialized) struct PodKindTests {
  @Test func hostNetworkPodIsProbedOverAUnixSocket() async throws {
    try await withCluster {
      $0.redisCount = 1
    } _: { cluster in
      let kubelet = cluster.kubelet
      var object = guardedPod("host", key: "host")
      object["spec"]?["hostNetwork"] = true
      let pod = try await kubelet.create(object)
      #expect(pod.probePorts.isEmpty)
      let probe = pod.object.sidecars.first?["readinessProbe"]?["exec"]?["command"]?.array ?? []
      #expect(probe.count == 7 && probe.dropFirst().prefix(2) == ["sidecar", "check"])
      try await pod.wait(for: .appRunning)

      let words = probe.compactMap(\.string)
      let open = try await cluster.processes.run(Array(words.dropFirst()))
      #expect(open.status == .exited(0) && open.text == "200 held")
      let another = try await cluster.processes.run(words.dropFirst().dropLast() + ["/held/0"])
      #expect(another.status == .exited(1) && another.text.hasPrefix("404 "))

      var second = guardedPod("host-2", key: "host", policy: "wait")
      second["spec"]?["hostNetwork"] = true
      let waiting = try await kubelet.create(second)
      try await waiting.waitUntilQueued()
      #expect(await !waiting.passesReadinessProbes() && waiting.count(.appRunning) == 0)
      try await pod.delete()
      try await waiting.wait(for: .appRunning)
      // Nothing listens on the socket now.
      let gone = try await cluster.processes.run(Array(words.dropFirst()))
      #expect(gone.status == .exited(1) && gone.lines.count == 1, "\(gone.text)")
    }
  }

  @Test func aPodMayBeGuardedByTwoHooks() async throws {
    try await withCluster {
      $0.redisCount = 1
      $0.hooks = [.init(.exactlyOne), .init(.exactlyOne, variant: "license")]
    } _: { cluster in
      var object = guardedPod("two", key: "writer")
      object.addLockAnnotations(for: "seat", variant: "license")
      let pod = try await cluster.kubelet.create(object)
      let names = pod.object.sidecars.compactMap { $0["name"]?.string }.sorted()
      #expect(names == ["exactly-one-pod-sidecar", "exactly-one-pod-sidecar-license"])
      let ports = Set(
        pod.object.sidecars.compactMap { $0["readinessProbe"]?["httpGet"]?["port"]?.integer })
      #expect(ports == [65531, 65530])
      try await pod.wait(for: .appRunning)
      #expect(try await pod.heldLock(of: names[0]).key == "team-a/writer")
      #expect(try await pod.heldLock(of: names[1]).key == "team-a/seat")

      let kubelet = cluster.kubelet
      _ = try await kubelet.refusal(of: guardedPod("a", key: "writer"))
      _ = try await kubelet.refusal(of: guardedPod("b", key: "seat", variant: "license"))
      try await pod.delete()
      #expect(pod.count(.sidecarExited(.exited(0))) == 2)
      _ = try await kubelet.create(guardedPod("a", key: "writer"))
      _ = try await kubelet.create(guardedPod("b", key: "seat", variant: "license"))
    }
  }

  /// The kubelet would run the postStart hook at once, so the sidecar's startup probe holds it back.
  @Test func waitingPodWithAPostStartHookStartsNoContainer() async throws {
    try await withCluster {
      $0.redisCount = 1
    } _: { cluster in
      let holder = try await cluster.kubelet.run(guardedPod("holder", key: "hooked"))
      let file = "\(try cluster.processes.newDirectory("hook"))/ran"
      var object = guardedPod("hooked", key: "hooked", policy: "wait")
      var app = container("app", "until [ -e \(file) ]; do sleep 0.1; done; echo ran; sleep 1000")
      app["lifecycle"] = ["postStart": ["exec": ["command": ["touch", .string(file)]]]]
      object["spec"]?["containers"] = [app]
      let pod = try await cluster.kubelet.create(object)
      try await pod.waitUntilQueued()
      #expect(pod.phase == .pending)

      try await holder.delete()
      try await pod.waitForApplication(toPrint: "ran")
      #expect(pod.count(.appRunning) == 1 && pod.exits.isEmpty)
    }
  }

  @Test func sidecarReacquiresAfterItsClaimExpired() async throws {
    try await withCluster {
      $0.redisCount = 1
      $0.hookArguments = ["--claim-seconds", "600"]
    } _: { cluster in
      let (late, _) = try await cluster.kubelet.admit(guardedPod("late", key: "late"))
      let timeLeft = try await cluster.redisCLI(cluster.redis[0], "TTL", "team-a/late")
      #expect((121...600).contains(Int(timeLeft.joined()) ?? 0), "\(timeLeft)")
      try await cluster.redisCLI(cluster.redis[0], "EXPIRE", "team-a/late", "0")

      let pod = try cluster.kubelet.start(admitted: late)
      try await pod.wait(for: .appRunning)
      #expect(try await #require(pod.heldLock().fencingToken) > #require(late.fencingToken))
    }
  }
}
