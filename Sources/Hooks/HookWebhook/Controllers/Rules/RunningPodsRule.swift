import Coordination
import HookStatus
import Kubernetes

/// Counts the running applications of a key that a Pod, a Job or a Deployment wants, so that 0 can alert.
struct RunningPodsRule: KeyRule {
  /// How often a count that depends on the store is repeated. A Pod that has ended counts for as long,
  /// because a short Job can run between two scrapes.
  private static let interval = Duration.seconds(15)

  private var stoppedUIDs: Set<String> = []
  private var lastStopAt: Duration?

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let entries = view.queue?.entries ?? [:]
    var isWanted = entries.values.contains { $0.isWaiting && !Self.isBlocked($0) }
    if view.workloads.contains(where: { $0.kind == .deployment && $0.podCount == 0 }) {
      isWanted = true
    }
    var count = 0
    for pod in view.pods where !pod.hasEnded {
      if try isRunning(pod, view, &decision) { count += 1 }
      // Only a StatefulSet has no other Pod while this one terminates.
      let isStaying = !pod.isBeingDeleted || pod.controller?.kind == "StatefulSet"
      let isBlocked =
        pod.lacksPrerequisite || entries[pod.reference.uid].map(Self.isBlocked) == true
      if isStaying, !isBlocked { isWanted = true }
    }
    if hasJustStopped(view, &decision) || view.isServedUnguarded || view.isGuardOff {
      count = max(count, 1)
    }
    if count == 0, isWanted, view.issuer != nil {
      if try view.isHeldElsewhere() { count = 1 }
      decision.decideAgain(at: view.now + Self.interval)
    }
    decision.actions = [
      .export(.runningPods, isWanted || count > 0 ? [.init(view.key): count] : [:])
    ]
    return decision
  }

  /// Whether it waits for something else, which is not this key's fault.
  private static func isBlocked(_ entry: QueueEntry) -> Bool {
    entry.size == 0 || entry.obstacle == .earlierQueue || entry.obstacle == .laterQueue
  }

  private mutating func hasJustStopped(_ view: KeyView, _ decision: inout Decision) -> Bool {
    func stopped(_ pods: [ManagedPod]) -> Set<String> {
      Set(pods.filter { $0.stage == .stopped }.map(\.reference.uid))
    }
    if !stopped(view.pods + view.deletedPods).isSubset(of: stoppedUIDs) { lastStopAt = view.now }
    stoppedUIDs = stopped(view.pods)
    return lastStopAt.map { !decision.hasReached($0 + Self.interval, now: view.now) } ?? false
  }

  /// Asks the store if the Pod's status may be wrong. Returns true if that cannot tell.
  private func isRunning(
    _ pod: ManagedPod, _ view: KeyView, _ decision: inout Decision
  ) throws(KeyView.Query) -> Bool {
    // A standby's status shows only its label.
    guard !pod.isFailing, pod.stage == .started || pod.stage == .starting && pod.isStandbyReady
    else { return false }
    if pod.stage == .started, !view.isStranded(pod) { return true }
    let record = try view.record(allowsCached: true)
    if record == nil || !view.isStoreWatched || view.isStranded(pod) {
      decision.decideAgain(at: view.now + Self.interval)
    }
    return record.map { $0.role(of: pod) == .holder } ?? true
  }
}
