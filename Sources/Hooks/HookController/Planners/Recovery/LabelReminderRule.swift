import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Changes a Pod once more if its sidecar does not act on a new label `condition`.
///
/// A busy kubelet can refresh a downward API volume from the Pod's previous version. The sidecar would then see the
/// label only at the next periodic sync, up to 90 seconds later. Any change of the Pod brings that sync forward.
struct LabelReminderRule: KeyRule {
  private struct Progress {
    var condition: PodCondition?
    /// The pauses before the reminders that are left, and when the first of them began.
    var pauses: ArraySlice<Duration> = []
    var since = Duration.zero
  }

  private static let pauses: [Duration] = [.seconds(2), .seconds(3), .seconds(6), .seconds(12)]

  /// By UID.
  private var pods: [String: Progress] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let known = exchange(&pods, with: [:])
    for pod in view.pods where pod.isStaying && pod.node != nil {
      var progress = known[pod.reference.uid] ?? Progress(condition: pod.condition)
      if progress.condition != pod.condition {
        // The store does not show whether a holder has seen these two, so they get only one reminder.
        let count = pod.condition == .lastRun || pod.condition == .failing ? 1 : Self.pauses.count
        progress = Progress(
          condition: pod.condition, pauses: Self.pauses.prefix(count), since: view.now)
      }
      if let pause = progress.pauses.first,
        decision.hasReached(progress.since + pause, now: view.now)
      {
        if try Self.mayHaveMissedLabel(pod, view) {
          decision.actions.append(.remind(pod.reference))
          progress.pauses.removeFirst()
          progress.since = view.now
          decision.decideAgain(at: progress.pauses.first.map { view.now + $0 })
        } else {
          progress.pauses = []
        }
      }
      pods[pod.reference.uid] = progress
    }
    return decision
  }

  private static func mayHaveMissedLabel(_ pod: ManagedPod, _ view: KeyView) throws(KeyView.Query)
    -> Bool
  {
    guard pod.isSidecarRunning, !view.isStranded(pod),
      let role = try view.record(allowsCached: true)?.role(of: pod)
    else { return false }
    return switch pod.condition {
    case nil: role == .absent
    case .withdrawn: role != .absent
    case .lastRun, .failing: role == .holder
    case .deferred, .unreachable: false
    }
  }
}
