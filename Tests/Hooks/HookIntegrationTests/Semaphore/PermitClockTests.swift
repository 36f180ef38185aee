import JSON
import LocalKubelet
import LocalServers
import Testing

/// Sidecars whose clocks are an hour off: time is the store's, so nothing changes.
@Suite(.serialized, .cluster { $0.guardWithPermits() })
struct PermitClockTests {
  private func run(_ name: String, key: String, clockOffBy seconds: Int) async throws -> RunningPod
  {
    let kubelet = try cluster().kubelet
    var (pod, _) = try await kubelet.admit(permitPod(name, key: key, length: 2))
    pod.addToSidecars(try await cluster().processes.wrongClock(offBy: seconds))
    let running = try kubelet.start(admitted: pod)
    try await running.wait(for: .appRunning)
    return running
  }

  /// Redis' own time, in seconds.
  private func now() async throws -> Double {
    let cluster = try cluster()
    return try #require(Double(try await cluster.redisCLI(cluster.queue, "TIME").first ?? ""))
  }

  @Test func sidecarsWhoseClocksAreAnHourOffKeepTheirPermits() async throws {
    let cluster = try cluster()
    let before = try await now()
    let pods = [
      try await run("ahead", key: "clock", clockOffBy: 3600),
      try await run("behind", key: "clock", clockOffBy: -3600),
    ]
    let start = try await now()
    for (pod, offset) in zip(pods, [3600.0, -3600]) {
      // The log timestamps confirm that its clock is wrong.
      try await pod.log("permit taken over")
      let line = try #require(pod.sidecarOutput.first { $0.contains("permit taken over") })
      let hours = [hour(of: before + offset), hour(of: start + offset)]
      #expect(hours.contains { line.contains($0) }, "\(hours) \(line)")
    }
    // Heartbeats carry the store's time. By its own clock, one of the two would be stale, and the
    // other would outlive its node by an hour.
    for pod in pods { try await pod.nextHeartbeat() }
    let refusal = try await cluster.kubelet.refusal(of: permitPod("third", key: "clock", length: 2))
    #expect(refusal.message.contains("2 of 2 permits are in use"))
    let heartbeats = try await cluster.permits("clock").values
    let end = try await now() + 1
    #expect(heartbeats.count == 2 && heartbeats.allSatisfy { start <= $0 && $0 <= end })
    let status = try await cluster.semaphoreStatus("clock")
    #expect(status["reclaimed"] == 0 && status["lost"] == 0 && status["inFlight"] == 2)
    for pod in pods {
      #expect(pod.isAppRunning && pod.count(.appStopped) == 0 && pod.count(.sidecarStarted) == 1)
      try await pod.delete()
    }
    #expect(try await cluster.rawCounts("clock") == RawCounts(queue: 2, inFlight: 0))
  }

  /// The hour as it is written in logs.
  private func hour(of seconds: Double) -> String {
    let hour = Int(seconds) / 3600 % 24
    return hour < 10 ? "T0\(hour):" : "T\(hour):"
  }
}
