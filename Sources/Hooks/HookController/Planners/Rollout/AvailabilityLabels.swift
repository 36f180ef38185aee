import HookFacts
import Kubernetes

/// Labels each ReplicaSet once it has been available with the key. Only such a revision is ever fallen back to.
struct AvailabilityLabels: Sendable {
  private struct Pending {
    let revision: Int
    var dueAt = Duration.zero
    var pause = Duration.seconds(2)
  }

  private static let longestPause = Duration.seconds(300)

  /// The labels that the watch does not show yet, by UID.
  private var pending: [String: Pending] = [:]

  /// Requests the missing labels, and returns the rollouts as if they had them.
  mutating func update(_ rollouts: [Rollout], now: Duration, _ decision: inout Decision)
    -> [Rollout]
  {
    let known = exchange(&pending, with: [:])
    var result = rollouts
    for (position, rollout) in rollouts.enumerated() {
      for (index, revision) in rollout.revisions.enumerated() {
        var label = known[revision.reference.uid]
        if let number = revision.revision, label?.revision != number, rollout.isAvailable(revision)
        {
          label = Pending(revision: number)
        }
        guard var label, label.revision != revision.availableRevision else { continue }
        if now >= label.dueAt {
          decision.actions.append(.markAvailable(revision.reference, revision: label.revision))
          label.dueAt = now + label.pause
          label.pause = min(label.pause * 2, Self.longestPause)
        }
        decision.decideAgain(at: label.dueAt)
        pending[revision.reference.uid] = label
        result[position].setAvailableRevision(label.revision, ofRevisionAt: index)
      }
    }
    return result
  }
}
