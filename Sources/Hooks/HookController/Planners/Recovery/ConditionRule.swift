import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Labels the Pods whose applications cannot run or have finished, so that their sidecars can give way.
struct ConditionRule: KeyRule {
  /// A label must be wrong for this long, so that a Pod that is just ending gets none. It is also the
  /// time between two attempts.
  private static let delay = Duration.seconds(1)

  private var dueAt: Duration?
  private var streak = FailureStreak()
  /// When the label of each finished Pod was last requested, by UID.
  private var withdrawn: [String: Duration] = [:]

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    streak.observe(view, &decision)
    // The next Pod waits for this label.
    let finished = view.pods.filter {
      $0.withdrawnBy == .recovery && $0.condition != .withdrawn && !$0.isBeingDeleted
    }
    withdrawn = withdrawn.filter { view.now < $1 + Self.delay }
    for pod in finished where !view.isOnDeadNode(pod) {
      decision.decideAgain(at: view.now + Self.delay)
      guard withdrawn[pod.reference.uid] == nil else { continue }
      withdrawn[pod.reference.uid] = view.now
      decision.actions.append(.direct(pod.reference, .yield(.finished)))
    }
    // On a dead node, the status is outdated, and `EvictionRule` needs the label.
    let mislabeled = view.pods.filter {
      ($0.stage == .starting || $0.stage == .started) && !$0.isBeingDeleted && !$0.hasFinished
        && ![.deferred, .withdrawn, condition(of: $0, view)].contains($0.condition)
        && ($0.condition != .lastRun || $0.deployment == nil)
        && !view.isOnDeadNode($0)
    }
    dueAt = mislabeled.isEmpty ? nil : dueAt ?? view.now + Self.delay
    guard let due = dueAt, decision.hasReached(due, now: view.now) else { return decision }
    decision.actions += mislabeled.map {
      .direct($0.reference, condition(of: $0, view) == nil ? .run : .yield(.failing))
    }
    dueAt = view.now + Self.delay
    decision.decideAgain(at: dueAt)
    return decision
  }

  private func condition(of pod: ManagedPod, _ view: KeyView) -> PodCondition? {
    // The queue decides when its own Pods give way, as long as they can run again.
    let isExempt = view.queue?.entries[pod.reference.uid] != nil && pod.application < .failed
    // In a Pod that can complete, the other containers may have work of their own to finish.
    let hasFailed = pod.canComplete ? pod.isFailing : pod.isDown
    guard hasFailed, !isExempt else { return nil }
    return pod.runs.isAnyRunning && streak.hasOnlyFailedRivals(pod, view) ? nil : .failing
  }
}
