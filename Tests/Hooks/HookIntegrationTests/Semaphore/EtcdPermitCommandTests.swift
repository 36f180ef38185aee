import JSON
import LocalKubelet
import LocalServers
import Testing

/// The semaphore's commands against permits in etcd.
@Suite(.serialized, .cluster { $0.guardWithPermits(etcdMembers: 1) })
struct EtcdPermitCommandTests {
  private func run(_ name: String, key: String, length: Int) async throws -> RunningPod {
    let pod = try await cluster().kubelet.create(permitPod(name, key: key, length: length))
    try await pod.wait(for: .appRunning)
    return pod
  }

  @Test func statusShowsCountsAndHolders() async throws {
    let cluster = try cluster()
    let pod = try await run("shown", key: "shown", length: 3)
    let (claim, _) = try await cluster.kubelet.admit(permitPod("early", key: "shown", length: 3))
    let tokens = [pod.object.sidecarToken, claim.sidecarToken].compactMap { $0 }
    #expect(try await cluster.etcdTokens("shown") == tokens)

    let text = try await cluster.runSemaphore(["status", "team-a/shown"])
    #expect(text.status == .exited(0))
    let columns = text.lines.map { $0.split(separator: " ", omittingEmptySubsequences: true) }
    try #require(text.lines.count == 6, "\(text.text)")
    #expect(columns[1] == ["team-a/shown", "3", "1", "2", "0", "0"])
    #expect(columns.contains { $0.prefix(3) == ["team-a/shown", "shown", "node-of-shown"] })
    #expect(columns.contains { $0.prefix(3) == ["team-a/shown", "early", "(starting)"] })
    for token in tokens { #expect(!text.text.contains(token)) }

    let status = try await cluster.semaphoreStatus("shown")
    #expect(status["key"] == "team-a/shown" && status["length"] == 3)
    #expect(status["queue"] == 1 && status["inFlight"] == 2 && status["stale"] == 0)
    let holders = status["holders"]?.array ?? []
    #expect(holders.count == 2)
    let holder = try #require(holders.first { $0["uid"] == .string(pod.uid) })
    #expect(holder["pod"] == "shown" && holder["node"] == "node-of-shown")
    #expect((0...600_000).contains(holder["silenceMilliseconds"]?.integer ?? -1))

    let all = try await cluster.runSemaphore(["status"])
    #expect(all.lines.contains { $0.hasPrefix("team-a/shown ") })
    let unknown = try await cluster.runSemaphore(["status", "team-a/unknown"])
    #expect(unknown.status == .exited(0) && unknown.lines.last?.contains("team-a/unknown") == true)
  }

  @Test func releaseReturnsThePermitAndThePodNotices() async throws {
    let cluster = try cluster()
    let robbed = try await run("robbed", key: "released", length: 1)
    let (claim, _) = try await cluster.kubelet.admit(
      permitPod("claim", key: "released", length: 2))
    let byValue = try await cluster.runSemaphore(
      ["release", "team-a/released", "--value", try #require(claim.sidecarToken)])
    #expect(byValue.text == "released the permit of Pod claim")
    #expect(try await cluster.rawCounts("released") == RawCounts(queue: 1, inFlight: 1))
    let unknownPod = try await cluster.runSemaphore([
      "release", "team-a/released", "--pod", "nobody",
    ])
    #expect(
      unknownPod.status == .exited(1) && unknownPod.text.contains("Pod nobody holds no permit"))

    // The Pod notices at its next heartbeat and acquires a free permit.
    let byPod = try await cluster.runSemaphore(["release", "team-a/released", "--pod", "robbed"])
    #expect(byPod.text == "released the permit of Pod robbed")
    try await robbed.log("permit taken\"")
    let tokens = try await cluster.etcdTokens("released")
    #expect(tokens.count == 1 && tokens.first != robbed.object.sidecarToken)
    #expect(robbed.isAppRunning && robbed.count(.appStopped) == 0)

    // With no free permit it is fenced. Freeze it until another Pod has the permit.
    try await robbed.freezeSidecars()
    _ = try await cluster.runSemaphore(["release", "team-a/released", "--pod", "robbed"])
    let (rival, _) = try await cluster.kubelet.admit(
      permitPod("rival", key: "released", length: 1))
    robbed.signalSidecars(.resume)
    try await robbed.waitUntilFenced()
    #expect(try await cluster.etcdTokens("released") == [rival.sidecarToken])
    // No permit was reclaimed.
    let status = try await cluster.semaphoreStatus("released")
    #expect(status["reclaimed"] == 0 && status["lost"] == 0)
  }

  @Test func resizeStopsNoPod() async throws {
    let cluster = try cluster()
    let pods = [
      try await run("first", key: "resized", length: 2),
      try await run("second", key: "resized", length: 2),
    ]
    // Both holders would be stale if the command's threshold applied to them.
    for pod in pods { try await pod.nextHeartbeat() }
    let dead = ["--stale-threshold-seconds", "1"]
    let lowered = try await cluster.runSemaphore(["resize", "team-a/resized", "1"] + dead)
    #expect(lowered.status == .exited(0))
    #expect(lowered.text == "team-a/resized: 1 permit, 2 in use, 0 free")
    let refusal = try await cluster.kubelet.refusal(
      of: permitPod("third", key: "resized", length: 1))
    #expect(refusal.message.contains("2 of 1 permit is in use"))
    try await pods[0].delete()
    #expect(try await cluster.rawCounts("resized") == RawCounts(queue: 0, inFlight: 1))
    let raised = try await cluster.runSemaphore(["resize", "team-a/resized", "5"])
    #expect(raised.text == "team-a/resized: 5 permits, 1 in use, 4 free")
    #expect(try await cluster.rawCounts("resized") == RawCounts(queue: 4, inFlight: 1))
    #expect(pods[1].isAppRunning && pods[1].count(.appStopped) == 0)
    #expect(try await cluster.semaphoreStatus("resized")["reclaimed"] == 0)
  }
}
