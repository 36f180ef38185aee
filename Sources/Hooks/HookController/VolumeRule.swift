import HookFacts
import Kubernetes

/// Finds the Pods on unready nodes that no rule may end, because their replacements could mount a volume that the
/// old node's kernel still writes to. Such a Pod is left to Kubernetes, as if it were not guarded. Of the others, it
/// finds those whose disks can be taken from the node.
struct VolumeRule: KeyRule {
  private struct Check {
    /// The answer depends on this.
    let deletionFreesVolumes: Bool
    var answer = Lookup.Answer.unknown
    var dueAt = Duration.zero
  }

  /// How often the volumes of such a Pod are looked up again.
  private static let interval = Duration.seconds(10)

  /// By UID.
  private var checks: [String: Check] = [:]

  /// The value of ``KeyView/volumeChecks``.
  var answers: [String: Lookup.Answer] { checks.mapValues(\.answer) }

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let known = exchange(&checks, with: [:])
    for pod in view.pods where view.needsVolumeCheck(pod) {
      var check = Check(deletionFreesVolumes: pod.deletionFreesVolumes)
      if let last = known[pod.reference.uid], last.deletionFreesVolumes == pod.deletionFreesVolumes
      {
        check = last
      }
      let lookup = Lookup.unsafeVolume(pod.reference)
      // Another Pod may have come to a disk that was movable.
      if let answer = view.answers[lookup], answer != .unknown || check.answer == .movable {
        check.answer = answer
      }
      if Self.mayChange(check.answer, for: pod), decision.hasReached(check.dueAt, now: view.now) {
        decision.actions.append(.lookUp(lookup))
        check.dueAt = view.now + Self.interval
        decision.decideAgain(at: check.dueAt)
      }
      checks[pod.reference.uid] = check
    }
    return decision
  }

  /// A disk can become movable, and stop being so, as other Pods come and go. A Pod that has not started can still get
  /// its volume mounted.
  private static func mayChange(_ answer: Lookup.Answer, for pod: ManagedPod) -> Bool {
    if pod.deletionFreesVolumes { return true }
    return switch answer {
    case .no: false
    case .movable, .immovable: if case .forcedIfMovable = pod.eviction { true } else { false }
    default: true
    }
  }
}
