import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The lifecycle of a permit from admission to release, with real sidecars.
@Suite(.serialized, .cluster { $0.guardWithPermits() }) struct PermitLifeTests {
  /// Creates a Pod and waits until its application runs.
  private func run(_ name: String, key: String, length: Int) async throws -> RunningPod {
    let pod = try await cluster().kubelet.create(permitPod(name, key: key, length: length))
    try await pod.wait(for: .appRunning)
    return pod
  }

  /// Starts a controller that keeps trying to create a bare Pod.
  private func apply(_ name: String, key: String, length: Int) throws -> Workload {
    try cluster().kubelet.apply(Manifest(permitPod(name, key: key, length: length)))
  }

  @Test func theNextPodIsAdmittedAsSoonAsAHolderIsDeleted() async throws {
    let cluster = try cluster()
    var holders = [
      try await run("pod-0", key: "pool", length: 2),
      try await run("pod-1", key: "pool", length: 2),
    ]
    for number in 2...Soak.size(3, soaking: 5) {
      let next = try apply("pod-\(number)", key: "pool", length: 2)
      let refusal = try await next.refusal()
      #expect(refusal.code == 403)
      #expect(
        refusal.message.hasPrefix(
          "no semaphore available: 2 of 2 permits are in use "
            + "(oldest heartbeat: Pod "))
      #expect(
        holders.contains {
          refusal.message.contains("Pod \($0.name) on node node-of-\($0.name)")
        }, "\(refusal.message)")
      #expect(refusal.message.hasSuffix(" s ago)"))
      let oldest = holders.removeFirst()
      try await oldest.delete()
      let successor = try await next.pod()
      #expect(oldest.count(.sidecarExited(.exited(0))) == 1)
      try await successor.wait(for: .appRunning)
      holders.append(successor)
    }
    #expect(try await cluster.rawCounts("pool") == RawCounts(queue: 0, inFlight: 2))
    for holder in holders { try await holder.delete() }
    #expect(try await cluster.rawCounts("pool") == RawCounts(queue: 2, inFlight: 0))
  }

  @Test func aSidecarThatCrashesKeepsItsPermit() async throws {
    let cluster = try cluster()
    let pod = try await run("crash", key: "crash", length: 1)
    let token = try #require(pod.object.sidecarToken)
    #expect(try await pod.lock().key == "team-a/crash")
    for round in 2...Soak.size(2, soaking: 3) {
      pod.killSidecar()
      try await pod.wait(for: .sidecarStarted, count: round)
      _ = try await pod.heldLock()
      #expect(try await Array(cluster.permits("crash").keys) == [token])
    }
    #expect(pod.isAppRunning && pod.exits.isEmpty)
    _ = try await cluster.kubelet.refusal(of: permitPod("other", key: "crash", length: 1))
    try await pod.delete()
    #expect(try await cluster.rawCounts("crash") == RawCounts(queue: 1, inFlight: 0))
  }

  @Test func underTheWaitPolicyTheNextPodStartsWhenAPermitIsFree() async throws {
    let cluster = try cluster()
    let first = try await run("first", key: "wait", length: 1)
    let second = try await cluster.kubelet.create(
      permitPod("second", key: "wait", length: 1, policy: "wait"))
    try await second.log("waiting for a permit")
    #expect(second.count(.appRunning) == 0)
    try await first.delete()
    try await second.wait(for: .appRunning)
    let stopped = try await first.wait(for: .appStopped).at
    #expect(try await second.wait(for: .appRunning).at > stopped)
    #expect(try await cluster.rawCounts("wait") == RawCounts(queue: 0, inFlight: 1))
  }
}
