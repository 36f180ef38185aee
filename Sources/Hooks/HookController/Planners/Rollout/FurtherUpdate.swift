import HookFacts

/// Explains why a further update of a Deployment waits, and lets it go on when `ReplicaSetAdmission` no longer
/// refuses that.
struct FurtherUpdate: Sendable {
  private static let firstPause = Duration.seconds(1)

  /// Since when the update need no longer wait, and when to wake it next.
  private var wake: (since: Duration, dueAt: Duration)?

  mutating func follow(_ rollout: Rollout, _ view: KeyView, _ step: inout RolloutStep)
    throws(KeyView.Query)
  {
    let earlier = wake.take()
    // With a large surge, the further update has Pods already.
    let hasFurtherUpdate = rollout.revisions.count > (rollout.current == nil ? 1 : 2)
    guard hasFurtherUpdate, let old = rollout.revisions.first, old.availableRevision != nil,
      old.availableCount < old.replicas
    else { return }
    let left = HandoverTimer.timeLeft(
      for: old.workload, availableCount: old.availableCount, among: view.pods,
      try view.record(allowsCached: true),
      now: view.unixMilliseconds)
    guard left <= .zero else {
      let newest = rollout.revisions.last
      // A scaling also leaves the Deployment without a current ReplicaSet for a moment.
      let waits =
        rollout.current.map { rollout.pods(of: $0.workload).allSatisfy { $0.runs.crash == nil } }
        ?? (rollout.deployment?.revision != newest?.revision)
      if waits {
        step.holds.reasons[rollout.workload] = .updateWaits(forRevision: old.revision ?? 0)
      }
      return step.decision.decideAgain(at: view.now + left)
    }
    var next = earlier ?? (view.now, view.now + Self.firstPause)
    if step.decision.hasReached(next.dueAt, now: view.now) {
      // Another replica's clock or cache can lag, and a wake can fail.
      next.dueAt = view.now + (view.now - next.since)
      step.decision.decideAgain(at: next.dueAt)
      step.decision.actions.append(.wake(old.workload))
    }
    wake = next
  }
}
