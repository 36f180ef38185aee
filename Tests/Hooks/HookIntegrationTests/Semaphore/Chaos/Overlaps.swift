import LocalKubelet

/// Compares when Pods ran with the store's record of their permits.
struct Overlaps {
  /// Pods that ran without a permit, other than after a reclaim.
  private(set) var unpermitted: [String] = []
  /// Instants at which too many Pods ran, not counting reclaimed ones.
  private(set) var overruns: [String] = []

  private struct Run {
    let pod: RunningPod
    let from: Double
    let until: Double
  }

  init(of pods: [RunningPod], length: Int, _ history: PermitHistory, _ clock: UnixClock) {
    let runs = pods.flatMap { Self.runs(of: $0, clock) }
    let moments = runs.map(\.from) + history.spans.values.map(\.from)
    for moment in moments {
      let current = runs.filter { $0.from <= moment && moment < $0.until }
      var alive = 0
      for run in current {
        switch history.podState(of: run.pod.uid, at: moment) {
        case .holds: alive += 1
        // `PermitHistory.reclaimedAlive(threshold:)` checks that the reclaim was justified.
        case .reclaimed: break
        case .none:
          alive += 1
          unpermitted.append("\(run.pod.name) at \(moment) of \(run.from)...\(run.until)")
        }
      }
      if alive > length { overruns.append("\(current.map(\.pod.name)) at \(moment)") }
    }
  }

  private static func runs(of pod: RunningPod, _ clock: UnixClock) -> [Run] {
    pod.appRuns.map { run in
      Run(
        pod: pod, from: clock.time(of: run.from),
        until: run.until.map { clock.time(of: $0) } ?? .infinity)
    }
  }
}
