import HookFacts
import Kubernetes

/// Finds the Pods on unready nodes that no rule may end, because their replacements could mount a volume that the
/// old node's kernel still writes to. Such a Pod is left to Kubernetes, as if it were not guarded.
struct VolumeRule: KeyRule {
  private struct Check {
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
      var check = known[pod.reference.uid] ?? Check()
      let lookup = Lookup.unsafeVolume(pod.reference)
      if let answer = view.answers[lookup], answer != .unknown { check.answer = answer }
      if check.answer != .no, decision.hasReached(check.dueAt, now: view.now) {
        decision.actions.append(.lookUp(lookup))
        check.dueAt = view.now + Self.interval
        decision.decideAgain(at: check.dueAt)
      }
      checks[pod.reference.uid] = check
    }
    return decision
  }
}
