import Glibc
import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// What a failing sidecar means for an application under a supervisor.
@Suite(.serialized, .cluster { $0.redisCount = 1 }) struct SupervisorFenceTests {
  /// Expects that the application is not interrupted during one whole expiration from now, and that the
  /// lock stays its own.
  private func expectUndisturbed(_ pod: RunningPod, key: String) async throws {
    try await Task.sleep(for: .seconds(shortExpiration))
    #expect(pod.isAppRunning && pod.exits.isEmpty)
    #expect(try await pod.heldLock().fencingToken == pod.object.fencingToken)
    let refusal = try await cluster().kubelet.refusal(of: guardedPod("other", key: key))
    #expect(refusal.message.contains("lock already taken by Pod \(pod.name)"))
  }

  @Test func repeatedCrashesOfTheSidecarStopNothing() async throws {
    let pod = try await cluster().kubelet.run(
      guardedPod("crashes", key: "crashes", expiration: shortExpiration))
    for starts in 2...4 {
      pod.killSidecar()
      try await pod.wait(for: .sidecarStarted, count: starts)
      _ = try await pod.heldLock()
    }
    try await expectUndisturbed(pod, key: "crashes")
  }

  @Test func deadNodeLeavesNoProcessBehind() async throws {
    var object = guardedPod("dead", key: "dead")
    object["spec"]?["containers"] = [container("app", "sleep 1000 & echo $!; wait")]
    let pod = try await cluster().kubelet.create(object)
    let child = try await eventually("the child starts") {
      pod.applicationOutput.compactMap { Int32($0) }.first
    }
    try await pod.killNode()
    // The watchdog kills the child only after the supervisor has died. A zombie has no executable.
    try await waitUntil("the child is gone") { access("/proc/\(child)/exe", F_OK) != 0 }
  }

  /// The kubelet does this for `kubectl set image` on the sidecar.
  @Test func terminatingOnlyTheSidecarReleasesNothingWhileTheApplicationRuns() async throws {
    let kubelet = try cluster().kubelet
    // The first sidecar stays until its application has stopped. The second one's grace period ends
    // before that, and its successor takes over.
    let staying = try await kubelet.run(
      guardedPod("staying", key: "staying", expiration: shortExpiration))
    var object = guardedPod("replaced", key: "replaced", expiration: shortExpiration)
    object.set(gracePeriod: 2)
    let replaced = try await kubelet.run(object)
    for pod in [staying, replaced] { pod.signalSidecars(.terminate) }
    try await replaced.wait(for: .sidecarStarted, count: 2)

    async let first: Void = expectUndisturbed(staying, key: "staying")
    try await expectUndisturbed(replaced, key: "replaced")
    try await first
    try await staying.delete()
    #expect(staying.count(.sidecarStarted) == 1 && staying.count(.sidecarExited(.exited(0))) == 1)
    #expect(
      try await cluster().processes.status("team-a/staying", cluster().redis)?["held"] == false)
  }
}

/// The supervisor stops its application without help from the sidecar or the kubelet.
@Suite(.serialized) struct SupervisorDeadlineTests {
  @Test func applicationStopsWhileItsSidecarIsInBackoff() async throws {
    try await withCluster {
      $0.redisCount = 1
      $0.kubelet.restartBackoff = .seconds(3600)
    } _: { cluster in
      let pod = try await cluster.kubelet.run(
        guardedPod("down", key: "down", expiration: shortExpiration))
      let next = try await cluster.kubelet.create(guardedPod("next", key: "down", policy: "wait"))
      pod.killSidecar()
      try await pod.wait(for: .sidecarStarted, count: 2)
      pod.killSidecar()

      let stopped = try await pod.waitUntilFenced().at
      #expect(try await next.wait(for: .appRunning).at > stopped)
      #expect(pod.count(.sidecarStarted) == 2 && pod.count(.appRunning) == 1)
    }
  }

  @Test func fencedJobFailsAlthoughItsProgramExitsWithZero() async throws {
    try await withCluster {
      $0.redisCount = 1
    } _: { cluster in
      var object = guardedPod("job", key: "job", expiration: shortExpiration)
      object["spec"]?["restartPolicy"] = "Never"
      object["spec"]?["containers"] = [
        container("job", "trap 'echo stopping; exit 0' TERM; echo ready; sleep 1000 & wait")
      ]
      let pod = try await cluster.kubelet.create(object)
      try await pod.waitForApplication(toPrint: "ready")
      try await pod.freezeSidecars()
      try await pod.waitUntilFenced()
      pod.signalSidecars(.resume)
      try await pod.wait(for: .stopped)
      #expect(pod.applicationOutput.contains("stopping"))
      #expect(pod.phase == .failed && pod.exits.map(\.status) == [.exited(42)])
    }
  }

  @Test(arguments: [0, 3, 42] as [Int32])
  func jobThatEndsOnItsOwnKeepsItsExitCodeAndReleasesTheLock(code: Int32) async throws {
    try await withCluster {
      $0.redisCount = 1
    } _: { cluster in
      var object = guardedPod("job", key: "job", expiration: 3600)
      object["spec"]?["restartPolicy"] = "Never"
      object["spec"]?["containers"] = [container("job", "exit \(code)")]
      let pod = try await cluster.kubelet.create(object)
      try await pod.wait(for: .stopped)
      #expect(pod.exits.map(\.status) == [.exited(code)] && !pod.exits.contains(where: \.isFenced))
      #expect(pod.phase == (code == 0 ? .succeeded : .failed))
      _ = try await cluster.kubelet.admit(guardedPod("next", key: "job"))
    }
  }
}
