import Core
import PodContract
import ServiceKit
import ServiceLifecycle

/// Restarts the sidecar if its startup probe keeps the kubelet from restarting the application.
///
/// After its own restart, a kubelet of 1.35.0 to 1.35.3 has no result for the startup probe of a native sidecar that
/// was already running. It then restarts no container once all others have exited
/// (https://github.com/kubernetes/kubernetes/pull/137146). A new sidecar is probed again, and resumes the grant.
struct RestartWatch: Service {
  private struct Probes {
    var hasStartupProbe = false
    /// A probe's `User-Agent` has no patch version.
    var isAffectedKubelet = false
  }

  /// Tells a container that the kubelet has forgotten from one in its back-off, which doubles up to five minutes.
  struct Timer {
    private static let margin = Duration.seconds(40)
    private static let longestBackoff = Duration.seconds(300)

    /// Nil until a supervisor has been seen.
    private var activeAt: Duration?
    private var lastPause = Duration.zero
    private var wasActive = false

    /// Notes whether a supervisor runs or waits, and returns whether the next one is overdue.
    mutating func isOverdue(isActive: Bool, now: Duration) -> Bool {
      let pause = now - (activeAt ?? now)
      if isActive, !wasActive { lastPause = pause }
      if isActive { activeAt = now }
      wasActive = isActive
      return !isActive && pause >= min(lastPause * 2, Self.longestBackoff) + Self.margin
    }
  }

  private static let interval = Duration.seconds(2)

  let effects: SidecarEffects
  let time: any TimeSource
  private let probes = Observed(Probes())

  /// Call this for each request to the probe server.
  func didReceive(uri: String, userAgent: String?) {
    var seen = probes.current
    if uri.hasPrefix("/startupz/") { seen.hasStartupProbe = true }
    if let userAgent, userAgent.hasPrefix("kube-probe/") {
      seen.isAffectedKubelet = userAgent.hasPrefix("kube-probe/1.35")
    }
    probes.update { [seen] in $0 = seen }
  }

  /// - Throws: `FatalError` when the sidecar must end without a release, as ``CriticalService`` makes it.
  func run() async throws {
    let isStuck = try? await cancelWhenGracefulShutdown { try await waitUntilOverdue() }
    guard isStuck == true else { return }
    throw FatalError("restarting, because this kubelet may otherwise never restart the application")
  }

  private func waitUntilOverdue() async throws -> Bool {
    var timer = Timer()
    let supervisors = effects.supervisors
    while true {
      try await probes.first { $0.hasStartupProbe && $0.isAffectedKubelet ? () : nil }
      let isActive = supervisors.hasWaitingApplication || !supervisors.runsOnlyHelpers
      if timer.isOverdue(isActive: isActive, now: time.now), !supervisors.isTerminating,
        effects.readPodInfo(.condition).flatMap(PodCondition.init)?.forbidsStart != true
      {
        return true
      }
      try await time.sleep(for: Self.interval)
    }
  }
}
