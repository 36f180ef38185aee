import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

private let staleSeconds = 8

/// Permits are reclaimed when their etcd lease expires, and some holders return afterwards.
@Suite(.serialized, .cluster { $0.guardWithPermits(etcdMembers: 1) })
struct EtcdStalePermitTests {
  /// Runs a Pod whose lease lasts `staleSeconds`. The other Pods' leases outlast the test.
  private func runWithShortLease(_ name: String, key: String, length: Int) async throws
    -> RunningPod
  {
    let kubelet = try cluster().kubelet
    var (object, _) = try await kubelet.admit(permitPod(name, key: key, length: length))
    try object.appendSidecarArguments("--stale-threshold-seconds", "\(staleSeconds)")
    let pod = try kubelet.start(admitted: object)
    try await pod.wait(for: .appRunning)
    return pod
  }

  @Test func deadNodesPermitIsReclaimedAfterTheThreshold() async throws {
    let cluster = try cluster()
    let survivor = try await cluster.kubelet.run(permitPod("survivor", key: "node", length: 2))
    let requestedAt = ContinuousClock.now
    let dead = try await runWithShortLease("dead", key: "node", length: 2)
    try await dead.killNode()
    let heir = try await cluster.kubelet.apply(Manifest(permitPod("heir", key: "node", length: 2)))
      .pod()
    // Every heartbeat was sent after the admission request.
    #expect(try await heir.wait(for: .admitted).at - requestedAt > .seconds(staleSeconds))
    try await heir.wait(for: .appRunning)
    let tokens = [survivor.object.sidecarToken, heir.object.sidecarToken].compactMap { $0 }
    #expect(try await cluster.etcdTokens("node") == tokens)
    #expect(survivor.count(.appStopped) == 0 && survivor.count(.sidecarStarted) == 1)
    let status = try await cluster.semaphoreStatus("node")
    #expect(status["reclaimed"] == 1 && status["lost"] == 0)
    #expect(status["overLengthMilliseconds"] == 0)
  }

  @Test func aFrozenSidecarThatFindsNoPermitStopsItsPodAndTheOverlapIsCounted() async throws {
    let cluster = try cluster()
    let requestedAt = ContinuousClock.now
    let pod = try await runWithShortLease("frozen", key: "frozen", length: 1)
    try await pod.freezeSidecars()
    let usurper = try await cluster.kubelet.apply(
      Manifest(permitPod("usurper", key: "frozen", length: 1))
    ).pod()
    let admitted = try await usurper.wait(for: .admitted).at
    #expect(admitted - requestedAt > .seconds(staleSeconds))
    try await usurper.wait(for: .appRunning)
    #expect(pod.isAppRunning)
    #expect(try await cluster.etcdTokens("frozen") == [usurper.object.sidecarToken])
    // The metrics count from the webhook's first read.
    try await poll("the webhook has seen the semaphore") {
      try await cluster.metric("at_least_semaphore_length", "frozen") == 1 ? true : nil
    }

    let resumed = ContinuousClock.now
    pod.signalSidecars(.resume)
    let notifiedAt = try await pod.waitUntilFenced().at
    try await pod.log("waiting for a permit")
    #expect(try await !pod.lock().held && pod.count(.appRunning) == 1)
    #expect(usurper.isAppRunning && usurper.count(.sidecarStarted) == 1)
    #expect(try await cluster.etcdTokens("frozen") == [usurper.object.sidecarToken])

    // From the lease's expiry, minus clock drift, until the old sidecar was notified.
    let status = try await cluster.semaphoreStatus("frozen")
    #expect(status["reclaimed"] == 1 && status["lost"] == 1)
    let milliseconds = status["overLengthMilliseconds"]?.integer ?? 0
    let counted = Duration.milliseconds(milliseconds)
    #expect(counted >= resumed - admitted - .milliseconds(10), "\(counted)")
    #expect(counted <= notifiedAt - requestedAt - .seconds(staleSeconds) * 0.98, "\(counted)")

    try await usurper.delete()
    try await pod.wait(for: .appRunning, count: 2)
    #expect(try await pod.heldLock().held)
    #expect(try await cluster.rawCounts("frozen") == RawCounts(queue: 0, inFlight: 1))
    try await poll("the metric shows it") {
      let shown = try await cluster.metric("at_least_semaphore_over_length_seconds_total", "frozen")
      return abs((shown ?? 0) - Double(milliseconds) / 1000) < 0.001 ? true : nil
    }
  }
}
