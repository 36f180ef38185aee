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
  /// A hot standby is Ready before its application has run, so it must stay Ready as the holder for this long.
  private static let standbyTime = Duration.seconds(5)

  /// The labels that the watch does not show yet, by UID.
  private var pending: [String: Pending] = [:]
  /// Since when a ReplicaSet of hot standbys that lacks its label has seemed available, by UID.
  private var availableSince: [String: Duration] = [:]

  /// Requests the missing labels, and returns the rollouts as if they had them.
  mutating func update(_ rollouts: [Rollout], now: Duration, _ decision: inout Decision)
    -> [Rollout]
  {
    let known = exchange(&pending, with: [:])
    let earlier = exchange(&availableSince, with: [:])
    var result = rollouts
    for (position, rollout) in rollouts.enumerated() {
      for (index, revision) in rollout.revisions.enumerated() {
        var label = known[revision.reference.uid]
        if let number = revision.revision, label?.revision != number, rollout.isAvailable(revision)
        {
          let since = earlier[revision.reference.uid] ?? now
          let hasRun = rollout.pods(of: revision.workload).contains {
            $0.isReadyHolder && (!$0.isStandbyReady || $0.isOnTrial)
          }
          if hasRun || revision.wasAvailable
            || decision.hasReached(since + Self.standbyTime, now: now)
          {
            label = Pending(revision: number)
          } else {
            availableSince[revision.reference.uid] = since
          }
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
