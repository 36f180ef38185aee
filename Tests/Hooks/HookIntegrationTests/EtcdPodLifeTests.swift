import JSON
import LocalKubelet
import LocalServers
import TestSupport
import Testing

/// The lifecycle of a lock on etcd.
@Suite(
  .serialized,
  .cluster {
    $0.redisCount = 0; $0.etcdCount = 1
  }) struct EtcdPodLifeTests
{
  private func apply(_ pod: JSONValue) throws -> Workload {
    try cluster().kubelet.apply(Manifest(pod))
  }

  private func run(_ name: String, key: String, expiration: Int = 120) async throws -> RunningPod {
    let pod = try await cluster().kubelet.create(
      guardedPod(name, key: key, expiration: expiration))
    try await pod.wait(for: .appRunning)
    return pod
  }

  @Test func theNextPodIsAdmittedAsSoonAsTheHolderIsDeleted() async throws {
    var holder = try await run("pod-0", key: "ping-pong", expiration: 3600)
    for number in 1...Soak.size(1, soaking: 3) {
      let next = try apply(guardedPod("pod-\(number)", key: "ping-pong", expiration: 3600))
      #expect(try await next.refusal().message.contains("taken by Pod \(holder.name)"))
      try await holder.delete()
      let successor = try await next.pod()
      try await successor.wait(for: .appRunning)
      #expect(holder.count(.sidecarExited(.exited(0))) == 1)
      #expect(try #require(successor.object.fencingToken) > #require(holder.object.fencingToken))
      holder = successor
    }
    try await holder.delete()
  }

  @Test func nextPodIsAdmittedAfterADeadNodesLeaseExpires() async throws {
    let created = ContinuousClock.now
    let holder = try await run("dead", key: "node", expiration: 6)
    try await holder.killNode()
    let heir = try await apply(guardedPod("heir", key: "node")).pod()
    #expect(try await heir.wait(for: .admitted).at - created > Duration.seconds(6) * 0.99)
    #expect(try #require(heir.object.fencingToken) > #require(holder.object.fencingToken))
  }

  @Test func aSidecarThatCrashesKeepsItsLock() async throws {
    let pod = try await run("crash", key: "crash")
    let before = try await pod.heldLock()
    #expect(before.fencingToken == pod.object.fencingToken)
    pod.killSidecar()
    try await pod.wait(for: .sidecarStarted, count: 2)
    #expect(try await pod.heldLock().fencingToken == before.fencingToken)
    #expect(pod.count(.appStopped) == 0)
  }

  @Test func decisionsAreUnchangedWhileAMemberIsDown() async throws {
    try await withCluster {
      $0.redisCount = 0
      $0.etcdCount = 3
      // After this time the hooks try the next member.
      $0.hookArguments = ["--etcd-timeout", "1s"]
    } _: { cluster in
      let kubelet = cluster.kubelet
      let holder = try await kubelet.run(guardedPod("steady", key: "steady"))
      let before = try await holder.heldLock()
      for (number, member) in cluster.etcd.prefix(Soak.size(2, soaking: 3)).enumerated() {
        if number == 1 { try await member.pause() } else { try await member.kill() }
        let refusal = try await kubelet.refusal(of: guardedPod("late", key: "steady"))
        #expect(refusal.code == 403 && refusal.message.contains("taken by Pod steady"))
        let other = try await kubelet.run(guardedPod("other", key: "other-\(number)"))
        try await other.delete()
        #expect(try await holder.heldLock().fencingToken == before.fencingToken)
        if number == 1 { try member.resume() } else { try await member.restart() }
      }
      #expect(holder.count(.appStopped) == 0 && holder.count(.sidecarStarted) == 1)
    }
  }

  @Test func statusAndReleaseWorkOnEtcd() async throws {
    let cluster = try cluster()
    let pod = try await run("shown", key: "a/b c")
    let store = [
      "--lock-mode", "etcd", "--etcd-addresses",
      cluster.etcd.map(\.address).joined(separator: ","),
    ]
    let status = try await cluster.processes.run(
      ["status", "team-a/a/b c", "--output", "json"] + store)
    let lock = try #require(status.json?.array?.first)
    #expect(lock["held"] == true && lock["holder"]?["pod"] == "shown")
    #expect(lock["fencingToken"]?.integer == pod.object.fencingToken)
    let release = try await cluster.processes.run(
      ["release", "team-a/a/b c", "--force"] + store)
    #expect(release.status == .exited(0) && release.text.contains("released"))
    try await pod.waitUntilFenced()
  }
}
