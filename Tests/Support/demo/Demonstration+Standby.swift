import LocalKubelet
import LocalServers

extension Demonstration {
  /// How often a real kubelet asks the gate. Ours asks all the time, to show the lock's own part.
  private static let probePeriod = Duration.seconds(1)

  /// Two Deployments with `policy: wait`: the second Pod stands by, and starts when the first ends.
  func playStandby(_ first: Manifest, _ second: Manifest, in cluster: LocalCluster) async throws {
    narrator.title("\(first.name) and \(second.name) again, with policy: wait")
    let active = cluster.kubelet.apply(first)
    let holder = try await begin(active)
    let standby = cluster.kubelet.apply(second)
    let next = try await standby.pod()
    _ = try await lock(of: next, "is waited for") { _ in
      next.sidecarOutput.contains { $0.contains("waiting for the lock") }
    }
    narrator.check(!next.isAppRunning, "\(next.name) is admitted too, and waits behind its gate")

    try await active.scaleDown()
    note(end: "graceful stop")
    let opened = try await next.wait(for: .gateOpen).at
    let gap = try await opened - holder.wait(for: .sidecarTerminating).at
    narrator.check(
      gap > .zero,
      "its gate opened \(brief(gap)) after the sidecar of \(active.name) got SIGTERM")
    let probes = try await (opened - next.wait(for: .sidecarStarted).at) / Self.probePeriod
    narrator.say(
      "a kubelet, which asks once a second, would have seen that "
        + "\(brief(Self.probePeriod * (probes.rounded(.up) - probes))) later")

    try await next.wait(for: .appRunning)
    let key = second.annotation("\(Self.annotation)key") ?? ""
    let token = try await next.lock().fencingToken
    try await standby.scaleDown()
    runs.append(Run(pod: next, key: key, token: token, end: "graceful stop"))
  }
}
