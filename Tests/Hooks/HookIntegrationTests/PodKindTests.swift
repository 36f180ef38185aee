import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Special Pods: with `hostNetwork`, two hooks, an ordinary sidecar, or a late start.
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
      let probe = pod.object.sidecars.first?["startupProbe"]?["exec"]?["command"]?.array ?? []
      #expect(probe.count == 7 && probe.dropFirst().prefix(2) == ["sidecar", "check"])
      try await pod.wait(for: .appRunning)

      let words = probe.compactMap(\.string)
      let open = try await cluster.processes.run(Array(words.dropFirst()))
      #expect(open.status == .exited(0) && open.text == "200 open")
      let another = try await cluster.processes.run(words.dropFirst().dropLast() + ["/startupz/0"])
      #expect(another.status == .exited(1) && another.text.hasPrefix("404 "))

      var second = guardedPod("host-2", key: "host", policy: "wait")
      second["spec"]?["hostNetwork"] = true
      let waiting = try await kubelet.create(second)
      try await eventually("the second waits") {
        waiting.sidecarOutput.contains { $0.contains("waiting for the lock") } ? true : nil
      }
      #expect(waiting.count(.gateOpen) == 0)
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
        pod.object.sidecars.compactMap { $0["startupProbe"]?["httpGet"]?["port"]?.integer })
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

  @Test func withoutAGateTheLockIsKeptUntilTheGracePeriodEnds() async throws {
    try await withCluster {
      $0.redisCount = 1
      $0.hookArguments = ["--no-enable-sidecar-containers"]
    } _: { cluster in
      let kubelet = cluster.kubelet
      var object = guardedPod("ungated", key: "ungated", expiration: 30)
      object.set(gracePeriod: 4)
      let pod = try await kubelet.create(object)
      #expect(pod.object["spec"]?["initContainers"] == nil)
      #expect(pod.object["spec"]?["containers"]?.array?.count == 2)
      #expect(pod.object.sidecars.first?["startupProbe"] == nil)
      let lock = try await pod.heldLock()
      #expect(lock.fencingToken == pod.object.fencingToken)

      let next = kubelet.apply(try Manifest(guardedPod("next", key: "ungated")))
      _ = try await next.refusal()
      let deleted = ContinuousClock.now
      // The sidecar uses the Pod's own grace period. The kubelet waits longer before it sends
      // SIGKILL.
      try await pod.delete(gracePeriod: .seconds(120))
      let stopped = try await pod.wait(for: .appStopped).at
      // The sidecar has one second to release. If that fails, the lease runs out.
      let admitted = try await next.pod().wait(for: .admitted).at
      #expect(stopped < admitted)
      // The lock is kept, because the application may use its whole grace period.
      #expect(admitted - deleted > .seconds(2))
      if Soak.isOn { #expect(admitted - deleted < .seconds(5)) }
      #expect(pod.count(.sidecarExited(.exited(0))) == 1)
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

  @Test func theLivenessFenceStopsTheApplicationOfAFrozenSidecar() async throws {
    try await withCluster {
      $0.redisCount = 1
      $0.hookArguments = ["--fence", "liveness"]
    } _: { cluster in
      let pod = try await cluster.kubelet.create(guardedPod("fenced", key: "fenced"))
      #expect(pod.object.sidecars.first?["restartPolicyRules"] == nil)
      try await pod.wait(for: .appRunning)
      try await pod.freezeSidecars()
      try await pod.wait(for: .appStopped)
      pod.signalSidecars(.resume)
      #expect(try await pod.heldLock().fencingToken == pod.object.fencingToken)
      try await pod.delete()
      #expect(pod.count(.sidecarExited(.exited(0))) == 1)
    }
  }
}
