import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

extension LocalCluster.Settings {
  /// Selects the `restart-all` fence, on Kubernetes 1.36.
  fileprivate mutating func useRestartAll() {
    redisCount = 1
    hookArguments = ["--fence", "restart-all"]
    kubelet.supportsRestartAllContainers = true
  }
}

/// The `restart-all` fence: the sidecar exits, and the kubelet restarts all containers.
@Suite(.serialized) struct RestartAllFenceTests {
  @Test func frozenSidecarStopsItsPodOnceItResumes() async throws {
    try await withCluster {
      $0.useRestartAll()
    } _: { cluster in
      let pod = try await cluster.kubelet.run(
        guardedPod("frozen", key: "frozen", expiration: shortExpiration))
      #expect(!pod.warnings.isEmpty)
      try await pod.freezeSidecars()
      let usurper = try await cluster.kubelet.create(
        guardedPod("usurper", key: "frozen", policy: "wait"))
      try await usurper.wait(for: .appRunning)
      // This overlap is why the fence is not the default.
      #expect(pod.isAppRunning)

      pod.signalSidecars(.resume)
      try await pod.wait(for: .sidecarExited(.exited(42)))
      try await pod.wait(for: .appStopped)
      // All containers restart, and the application waits for the startup probe.
      try await pod.wait(for: .sidecarStarted, count: 2)
      try await pod.waitUntilQueued()
      #expect(pod.count(.initialized) == 1 && usurper.isAppRunning)

      try await usurper.delete()
      try await pod.wait(for: .appRunning, count: 2)
      #expect(try await #require(pod.heldLock().fencingToken) > #require(pod.object.fencingToken))
    }
  }

  /// With the store down, the new sidecar reads its deadline from the start marker.
  @Test func sidecarCrashDuringAnOutageStillFencesInTime() async throws {
    try await withCluster {
      $0.useRestartAll()
    } _: { cluster in
      let pod = try await cluster.kubelet.run(
        guardedPod("crashing", key: "crashing", expiration: shortExpiration))
      for server in cluster.redis { try await server.kill() }
      let start = ContinuousClock.now
      pod.killSidecar()
      let exit = try await pod.wait(for: .sidecarExited(.exited(42)))
      if Soak.isOn { #expect(exit.at - start < .seconds(shortExpiration)) }
      try await pod.wait(for: .appStopped)
      try await pod.wait(for: .sidecarStarted, count: 3)
      try await pod.log("lock could not be read")
      #expect(pod.count(.initialized) == 1 && !pod.isAppRunning)
    }
  }

  @Test func lostPermitRestartsAllContainers() async throws {
    try await withCluster {
      $0.guardWithPermits()
      $0.useRestartAll()
    } _: { cluster in
      let pod = try await cluster.kubelet.run(permitPod("frozen", key: "lost", length: 1))
      try await cluster.freeze(pod, key: "lost", lastHeartbeatSecondsAgo: 601)
      let usurper = try await cluster.kubelet.run(permitPod("usurper", key: "lost", length: 1))
      pod.signalSidecars(.resume)
      try await pod.wait(for: .sidecarExited(.exited(42)))
      try await pod.wait(for: .appStopped)
      try await pod.wait(for: .sidecarStarted, count: 2)
      try await pod.log("waiting for a permit")
      #expect(pod.count(.initialized) == 1)
      try await usurper.delete()
      try await pod.wait(for: .appRunning, count: 2)
    }
  }
}

/// The `liveness` fence and ordinary sidecar containers, which do not guarantee mutual exclusion.
@Suite(.serialized) struct WeakFenceTests {
  @Test func livenessFenceStopsTheApplicationButDoesNotGateItsRestart() async throws {
    try await withCluster {
      $0.redisCount = 1
      $0.hookArguments = ["--fence", "liveness"]
    } _: { cluster in
      let pod = try await cluster.kubelet.run(guardedPod("fenced", key: "fenced"))
      #expect(pod.object.sidecars.first?["restartPolicyRules"] == nil && !pod.warnings.isEmpty)
      try await pod.freezeSidecars()
      try await pod.wait(for: .appStopped)
      try await pod.wait(for: .appRunning, count: 2)
      pod.signalSidecars(.resume)
      #expect(try await pod.heldLock().fencingToken == pod.object.fencingToken)
      try await pod.delete()
      #expect(pod.count(.sidecarExited(.exited(0))) == 1)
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
      #expect(!pod.warnings.isEmpty)
      try await pod.wait(for: .appRunning)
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
}
