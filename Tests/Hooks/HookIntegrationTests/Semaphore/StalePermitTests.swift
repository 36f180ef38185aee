import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// Permits are reclaimed when heartbeats stop, and some holders return afterwards.
@Suite(.serialized, .cluster { $0.guardWithPermits() })
struct StalePermitTests {
  /// Creates a Pod and waits until its application runs.
  private func run(_ name: String, key: String, length: Int) async throws -> RunningPod {
    let pod = try await cluster().kubelet.create(permitPod(name, key: key, length: length))
    try await pod.wait(for: .appRunning)
    return pod
  }

  @Test func deadNodesPermitIsReclaimedAfterTheThreshold() async throws {
    let threshold = 4.0
    try await withCluster {
      $0.guardWithPermits(staleAfter: Int(threshold))
    } _: { cluster in
      let clock = UnixClock()
      let dead = try await cluster.kubelet.run(permitPod("dead", key: "node", length: 1))
      try await dead.killNode()
      let lastHeartbeat = try #require(try await cluster.permits("node").values.first)
      _ = try await cluster.kubelet.admitEventually(permitPod("heir", key: "node", length: 1))
      let silence = clock.time(of: .now) - lastHeartbeat
      #expect(silence > threshold - 0.01)
      if Soak.isOn { #expect(silence < threshold + 3) }
      let status = try await cluster.semaphoreStatus("node")
      #expect(status["reclaimed"] == 1 && status["lost"] == 0)
      #expect(status["overLengthMilliseconds"] == 0)
    }
  }

  @Test func aFrozenSidecarThatFindsNoPermitStopsItsPodAndTheOverlapIsCounted() async throws {
    let cluster = try cluster()
    let pod = try await run("frozen", key: "frozen", length: 1)
    // The metrics count from the webhook's first read.
    try await poll("the webhook has seen the semaphore") {
      try await cluster.metric("at_least_semaphore_length", "frozen") == 1 ? true : nil
    }
    try await cluster.freeze(pod, key: "frozen", lastHeartbeatSecondsAgo: 601)
    let requestedAt = ContinuousClock.now
    let usurper = try await cluster.kubelet.create(permitPod("usurper", key: "frozen", length: 1))
    let admitted = try await usurper.wait(for: .admitted).at
    try await usurper.wait(for: .appRunning)
    #expect(pod.isAppRunning)
    let its = try await Array(cluster.permits("frozen").keys)
    #expect(its == [usurper.object.sidecarToken ?? ""])

    let resumed = ContinuousClock.now
    pod.signalSidecars(.resume)
    let notifiedAt = try await pod.waitUntilFenced().at
    try await pod.log("waiting for a permit")
    let lock = try await pod.lock()
    #expect(!lock.held && pod.count(.appRunning) == 1 && usurper.isAppRunning)
    #expect(try await Array(cluster.permits("frozen").keys) == its)

    // The overlap lies between the new Pod's request and the old sidecar's notification.
    let status = try await cluster.semaphoreStatus("frozen")
    #expect(status["reclaimed"] == 1 && status["lost"] == 1)
    let counted = Duration.milliseconds(status["overLengthMilliseconds"]?.integer ?? 0)
    let tolerance = Duration.milliseconds(10)
    #expect(counted >= resumed - admitted - tolerance, "\(counted)")
    #expect(counted <= notifiedAt - requestedAt + tolerance, "\(counted)")
    try await poll("the metric shows it") {
      let name = "at_least_semaphore_over_length_seconds_total"
      let shown = try await cluster.metric(name, "frozen") ?? 0
      return abs(shown - Double(status["overLengthMilliseconds"]?.integer ?? 0) / 1000) < 0.001
        ? true : nil
    }

    try await usurper.delete()
    try await pod.wait(for: .appRunning, count: 2)
    #expect(try await pod.heldLock().held)
    #expect(try await cluster.rawCounts("frozen") == RawCounts(queue: 0, inFlight: 1))
  }

  @Test func aFrozenSidecarThatFindsAFreePermitTakesItAndNothingStops() async throws {
    let cluster = try cluster()
    let pod = try await run("patient", key: "again", length: 1)
    try await cluster.freeze(pod, key: "again", lastHeartbeatSecondsAgo: 601)
    let usurper = try await run("guest", key: "again", length: 1)
    try await usurper.delete()
    #expect(try await cluster.rawCounts("again") == RawCounts(queue: 1, inFlight: 0))

    pod.signalSidecars(.resume)
    try await pod.log("permit was reclaimed")
    try await pod.log("permit taken\"")
    #expect(try await pod.heldLock().held)
    let permits = try await cluster.permits("again")
    #expect(permits.count == 1 && permits[pod.object.sidecarToken ?? ""] == nil)
    #expect(pod.isAppRunning && pod.count(.appStopped) == 0)
    #expect(pod.count(.sidecarStarted) == 1)

    // A crash right after: the next sidecar finds the permit that its Pod took meanwhile.
    pod.killSidecar()
    try await pod.wait(for: .sidecarStarted, count: 2)
    _ = try await pod.heldLock()
    #expect(try await cluster.permits("again").keys == permits.keys)
    #expect(pod.isAppRunning && pod.count(.appStopped) == 0)
    try await pod.delete()
    #expect(try await cluster.rawCounts("again") == RawCounts(queue: 1, inFlight: 0))
  }
}
