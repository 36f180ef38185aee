import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The lifecycle of a permit on etcd, with real sidecars.
@Suite(.serialized, .cluster { $0.guardWithPermits(etcdMembers: 1) }) struct EtcdPermitLifeTests {
  /// Creates a Pod and waits until its application runs.
  private func run(_ name: String, key: String, length: Int) async throws -> RunningPod {
    let pod = try await cluster().kubelet.create(permitPod(name, key: key, length: length))
    try await pod.wait(for: .appRunning)
    return pod
  }

  @Test func theNextPodIsAdmittedAsSoonAsAHolderIsDeleted() async throws {
    let cluster = try cluster()
    var holders = [
      try await run("pod-0", key: "pool", length: 2),
      try await run("pod-1", key: "pool", length: 2),
    ]
    for number in 2...Soak.size(2, soaking: 4) {
      let next = try cluster.kubelet.apply(
        Manifest(permitPod("pod-\(number)", key: "pool", length: 2)))
      let refusal = try await next.refusal()
      #expect(refusal.code == 403)
      let oldest = holders.removeFirst()
      let text =
        "no semaphore available: 2 of 2 permits are in use "
        + "(oldest heartbeat: Pod \(oldest.name) on node node-of-\(oldest.name), "
      #expect(refusal.message.hasPrefix(text), "\(refusal.message)")
      #expect(refusal.message.hasSuffix(" s ago)"), "\(refusal.message)")
      try await oldest.delete()
      #expect(oldest.count(.sidecarExited(.exited(0))) == 1)
      let successor = try await next.pod()
      try await successor.wait(for: .appRunning)
      let remaining = try #require(holders.first?.object.sidecarToken)
      let new = try #require(successor.object.sidecarToken)
      #expect(try await cluster.etcdTokens("pool") == [remaining, new])
      holders.append(successor)
    }
    #expect(try await cluster.rawCounts("pool") == RawCounts(queue: 0, inFlight: 2))
    for holder in holders { try await holder.delete() }
    #expect(try await cluster.rawCounts("pool") == RawCounts(queue: 2, inFlight: 0))
    let status = try await cluster.semaphoreStatus("pool")
    #expect(status["reclaimed"] == 0 && status["lost"] == 0)
    #expect(status["overLengthMilliseconds"] == 0)
  }

  @Test func aSidecarThatCrashesKeepsItsPermit() async throws {
    let cluster = try cluster()
    let pod = try await run("crash", key: "crash", length: 1)
    let token = try #require(pod.object.sidecarToken)
    for round in 2...Soak.size(2, soaking: 3) {
      pod.killSidecar()
      try await pod.wait(for: .sidecarStarted, count: round)
      _ = try await pod.heldLock()
      try await pod.log("permit taken over")
      #expect(try await cluster.etcdTokens("crash") == [token])
    }
    #expect(pod.isAppRunning && pod.exits.isEmpty)
    // The restarted sidecar's heartbeats keep the permit.
    try await pod.nextHeartbeat()
    #expect(try await pod.metric("permit_sidecar_crashes_total") == 1)
    let refusal = try await cluster.kubelet.refusal(
      of: permitPod("other", key: "crash", length: 1))
    #expect(refusal.message.contains("1 of 1 permit is in use"))
    try await pod.delete()
    #expect(try await cluster.rawCounts("crash") == RawCounts(queue: 1, inFlight: 0))
  }
}
