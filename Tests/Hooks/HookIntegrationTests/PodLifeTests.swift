import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The lifecycle of a lock from admission to release, with real sidecars.
@Suite(.serialized, .cluster()) struct PodLifeTests {
  /// Starts a controller that keeps trying to create a bare Pod.
  private func apply(_ pod: JSONValue) throws -> Workload {
    try cluster().kubelet.apply(Manifest(pod))
  }

  @Test func theNextPodIsAdmittedAsSoonAsTheHolderIsDeleted() async throws {
    // The locks outlast the test, so only a release can let the next Pod in.
    var holder = try await cluster().kubelet.create(
      guardedPod("pod-0", key: "ping-pong", expiration: 3600))
    for number in 1...Soak.size(2, soaking: 4) {
      try await holder.wait(for: .appRunning)
      let next = try apply(guardedPod("pod-\(number)", key: "ping-pong", expiration: 3600))
      let refusal = try await next.refusal()
      #expect(refusal.code == 403)
      #expect(refusal.message.contains("lock already taken by Pod \(holder.name)"))
      try await holder.delete()
      let successor = try await next.pod()
      #expect(holder.count(.sidecarExited(.exited(0))) == 1)
      #expect(try #require(successor.object.fencingToken) > #require(holder.object.fencingToken))
      holder = successor
    }
  }

  @Test func nextPodIsAdmittedAfterADeadNodesLockExpires() async throws {
    let expiration = 6
    let created = ContinuousClock.now
    let holder = try await cluster().kubelet.run(
      guardedPod("dead", key: "node", expiration: expiration))
    try await holder.killNode()
    let died = try await holder.wait(for: .nodeDied).at
    let heir = try await apply(guardedPod("heir", key: "node")).pod()
    let admitted = try await heir.wait(for: .admitted).at
    #expect(admitted - created > Duration.seconds(expiration) * 0.99)
    if Soak.isOn { #expect(admitted - died < .seconds(expiration + 1)) }
    #expect(try #require(heir.object.fencingToken) > #require(holder.object.fencingToken))
  }

  @Test func aSidecarThatCrashesKeepsItsLock() async throws {
    let pod = try await cluster().kubelet.create(guardedPod("crash", key: "crash"))
    try await pod.wait(for: .appRunning)
    let before = try await pod.lock()
    #expect(before.held && before.fencingToken == pod.object.fencingToken)
    #expect(before.key == "team-a/crash")
    for round in 2...Soak.size(2, soaking: 3) {
      pod.killSidecar()
      try await pod.wait(for: .sidecarStarted, count: round)
      let after = try await pod.heldLock()
      #expect(after.fencingToken == before.fencingToken)
    }
    #expect(pod.isAppRunning && pod.exits.isEmpty)
    _ = try await cluster().kubelet.refusal(of: guardedPod("other", key: "crash"))
  }

  @Test func frozenSidecarsApplicationStopsAndWaitsForTheLock() async throws {
    let pod = try await cluster().kubelet.run(
      guardedPod("frozen", key: "frozen", expiration: shortExpiration))
    try await pod.freezeSidecars()
    let usurper = try await apply(guardedPod("usurper", key: "frozen")).pod()
    let started = try await usurper.wait(for: .appRunning).at
    #expect(try await pod.waitUntilFenced().at < started)

    // Send the request while it is frozen, so that responding is the first thing it does.
    async let lock = pod.lock()
    pod.signalSidecars(.resume)
    if let lock = try? await lock { #expect(!lock.held && lock.fencingToken == nil) }
    try await expectWaiting(pod)
    #expect(pod.count(.appRunning) == 1 && usurper.isAppRunning)

    try await usurper.delete()
    try await pod.wait(for: .appRunning, count: 2)
    let after = try await pod.heldLock()
    #expect(try #require(after.fencingToken) > #require(usurper.object.fencingToken))
    #expect(pod.count(.sidecarStarted) == 1)
  }

  @Test func waitingPodStartsAfterTheHolderStops() async throws {
    let kubelet = try cluster().kubelet
    let first = try await kubelet.create(guardedPod("first", key: "wait", policy: "wait"))
    try await first.wait(for: .appRunning)
    var object = guardedPod("second", key: "wait", policy: "wait")
    object["spec"]?["containers"] = [
      container("app", "echo token $HIPPOCAMPUS_FENCING_TOKEN; sleep 1000")
    ]
    let second = try await kubelet.create(object)
    #expect(second.object.fencingToken == nil)
    #expect(second.object.sidecarToken != first.object.sidecarToken)
    try await expectWaiting(second)
    // Its container has started, but the supervisor holds back the command.
    try await second.wait(for: .initialized)
    #expect(second.count(.appRunning) == 0)
    try await first.delete()
    try await second.wait(for: .appRunning)
    let lock = try await second.heldLock()
    #expect(try #require(lock.fencingToken) > #require(first.object.fencingToken))
    try await second.waitForApplication(toPrint: "token \(lock.fencingToken ?? 0)")
    try await waitUntil("it is ready") { await second.passesReadinessProbes() }
    let stopped = try await first.wait(for: .appStopped).at
    #expect(try await second.wait(for: .appRunning).at > stopped)
  }

  /// Waits until the sidecar reports that another Pod holds the lock.
  private func expectWaiting(_ pod: RunningPod) async throws {
    try await pod.waitUntilQueued()
    #expect(await !pod.passesReadinessProbes())
    let lock = try await pod.lock()
    #expect(!lock.held && lock.fencingToken == nil)
  }
}
