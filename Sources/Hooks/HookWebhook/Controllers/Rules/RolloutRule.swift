import Coordination
import HookStatus
import Kubernetes
import PodContract

/// Ends an old Pod of a Deployment when a new one lacks nothing but its lock or permit.
///
/// The Deployment controller waits for the new Pod to be Ready, and that waits for the old Pod's key. So
/// this lowers the replicas of an older ReplicaSet by one, as the controller would with `maxUnavailable: 1`.
/// It counts what the ReplicaSets want, so neither a repeat nor a new leader ends a second Pod.
struct RolloutRule: KeyRule {
  private enum Step {
    case scaleDown(GuardedWorkload)
    /// The note says what the owner can do.
    case blocked(String)
    /// The new revision has no prepared Pod, and Kubernetes may know why.
    case explain(Lookup)
    case wait
  }

  private struct Progress {
    var deployment: GuardedWorkload
    /// When the Deployment last changed.
    var changedAt: Duration
    var checkedAt: Duration?
    var reportedAt: Duration?
    /// What the last check has asked for.
    var lookup: Lookup?
  }

  /// A rollout that makes no progress is checked less and less often.
  private static let intervals = Duration.milliseconds(500)...Duration.seconds(15)
  /// How long a new Pod must stay Ready before the next old one ends. Without a readiness probe, an
  /// application that crashes is Ready for a moment at each start.
  private static let settlingTime = Duration.seconds(5)
  /// How long a rollout may stand still without an Event.
  private static let reportDelay = Duration.seconds(15)
  private static let advice = "set spec.strategy to type: Recreate"

  /// By UID, here and below.
  private var progress: [String: Progress] = [:]
  private var readySince: [String: Duration] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let known = exchange(&progress, with: [:])
    for deployment in view.workloads where deployment.isRollingOut && !view.isGuardOff {
      var next =
        known[deployment.reference.uid] ?? .init(deployment: deployment, changedAt: view.now)
      if exchange(&next.deployment, with: deployment) != deployment { next.changedAt = view.now }
      if let warning = next.lookup.flatMap({ view.answers[$0]?.message }) {
        let note =
          "The new Pod cannot start: \(warning). Correct or undo the release. Only if the Pod needs what "
          + "the old ones have, such as a ReadWriteOnce volume or their quota, \(Self.advice)."
        decision.actions += Self.report(note, &next, view)
      }
      progress[deployment.reference.uid] = next
    }
    let ready = progress.isEmpty ? [] : view.pods.filter(\.isReady).map(\.reference.uid)
    readySince = Dictionary(ready.map { ($0, readySince[$0] ?? view.now) }) { $1 }
    for (uid, var next) in progress where Self.dueAt(next, view) <= view.now {
      next.checkedAt = view.now
      next.lookup = nil
      let isOverdue = view.now - next.changedAt >= Self.reportDelay
      switch try step(of: next.deployment, view) {
      case .scaleDown(let revision):
        // The Deployment's status shows this only later.
        next.changedAt = view.now
        decision.actions.append(.scaleDown(revision))
      case .blocked(let note) where isOverdue: decision.actions += Self.report(note, &next, view)
      case .explain(let lookup) where isOverdue:
        next.lookup = lookup
        decision.actions.append(.lookUp(lookup))
      case .blocked, .explain, .wait: break
      }
      progress[uid] = next
    }
    decision.decideAgain(at: progress.values.map { Self.dueAt($0, view) }.min())
    return decision
  }

  private static func dueAt(_ progress: Progress, _ view: KeyView) -> Duration {
    guard let checkedAt = progress.checkedAt else { return .zero }
    let quietTime = checkedAt - max(progress.changedAt, view.podsChangedAt ?? .zero)
    return checkedAt + min(max(quietTime / 10, intervals.lowerBound), intervals.upperBound)
  }

  private static func report(_ note: String, _ progress: inout Progress, _ view: KeyView)
    -> [KeyAction]
  {
    if let last = progress.reportedAt, last > progress.changedAt,
      view.now - last < PodEventReporter.repeatInterval
    {
      return []
    }
    progress.reportedAt = view.now
    let event = PodEvent(
      progress.deployment.reference, kind: .deployment, reason: "RolloutBlocked", action: "Wait",
      severity: .warning, note: "The old Pods keep running. \(note)")
    return [.publish(event)]
  }

  private func step(of deployment: GuardedWorkload, _ view: KeyView) throws(KeyView.Query) -> Step {
    let own = view.pods.filter { $0.controller?.workload == deployment.workload }
    let prepared = own.filter {
      $0.isPrepared && !$0.isReady && !$0.isBeingDeleted && !view.isStranded($0)
    }
    let revisions = view.workloads.filter {
      $0.kind == .replicaSet && $0.owner == deployment.workload
    }
    // The two watches can disagree for a moment about which revision is the current one.
    guard view.hasAllPods, view.hasAllWorkloads, deployment.isObserved,
      let current = revisions.max(by: { $0.revision ?? 0 < $1.revision ?? 0 }),
      current.revision == deployment.revision
    else { return .wait }
    let new = own.filter { $0.controller?.name == current.reference.name && !$0.isBeingDeleted }
    let successors = prepared.filter { $0.controller?.name == current.reference.name }
    guard let capacity = successors.first?.capacity else {
      guard let pod = new.first(where: { !$0.isReady }) else {
        return .explain(.warning(current.reference, filter: "reason=FailedCreate"))
      }
      return pod.application == .hasRun ? .wait : .explain(.warning(about: pod))
    }
    let older = revisions.filter { $0 != current }
    // As the Deployment controller does, this begins with Pods that are not available.
    func rank(_ revision: GuardedWorkload) -> (Int, Int) {
      (revision.availableCount < revision.replicas ? 0 : 1, revision.revision ?? 0)
    }
    guard let oldest = older.min(by: { rank($0) < rank($1) }) else {
      return .blocked(
        "They are not guarded by this key, so the hook may not end them: \(Self.advice).")
    }
    let settledCount = new.count {
      readySince[$0.reference.uid].map { view.now - $0 >= Self.settlingTime } ?? false
    }
    let count =
      older.map(\.replicas).reduce(0, +) + min(current.availableCount, settledCount)
    guard count >= min(deployment.replicas, capacity),
      let record = try view.record(allowsCached: false),
      record.usedCount == record.length,
      let position = record.waiters.firstIndex(where: { waiter in
        successors.contains { $0.reference.uid == waiter.podUID }
      })
    else { return .wait }
    // A sidecar that has ended during an outage is still in the wait queue, until a liveness check finds that out.
    let pods = Dictionary(view.pods.map { ($0.reference.uid, $0) }) { $1 }
    let hasRival = record.waiters[..<position].contains { waiter in
      // The queue lets a successor go first.
      if view.queue?.entries[waiter.podUID ?? ""] != nil { return false }
      guard let pod = pods[waiter.podUID ?? ""] else {
        return view.issuer != nil && waiter.issuer != view.issuer
      }
      return pod.controller?.workload != deployment.workload && !pod.isBeingDeleted
        && !pod.hasEnded
    }
    guard hasRival else { return .scaleDown(oldest) }
    return .blocked(
      "Another workload waits for \(view.key) ahead of the new Pod, and would get it: stop that "
        + "workload, or \(Self.advice).")
  }
}
