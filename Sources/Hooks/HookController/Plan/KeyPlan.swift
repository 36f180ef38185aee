import HookFacts
import Kubernetes

/// The directives that a key's Pods have got in one pass.
///
/// A Pod gets at most one. The planners after that decide from a view that lacks its effect, so theirs wait for
/// the next pass. A directive whose write has failed does not count.
struct KeyPlan {
  /// The UIDs of the Pods that have their directive.
  private var directed: Set<String> = []

  /// Leaves out a second directive for a Pod, and the deletions that ``KeyView/mayEnd(_:)`` forbids.
  func permitted(_ actions: [KeyAction], _ view: KeyView) -> [KeyAction] {
    var kept: Set<String>?
    return actions.filter { action in
      guard case .direct(let pod, let directive) = action else { return true }
      if directed.contains(pod.uid) { return false }
      // A forced deletion follows the fence of the Pod's disks.
      guard case .delete(let reason) = directive, reason != .deadNodeForced else { return true }
      if kept == nil { kept = Set(view.pods.filter { !view.mayEnd($0) }.map(\.reference.uid)) }
      return kept?.contains(pod.uid) == false
    }
  }

  mutating func didPerform(_ action: KeyAction) {
    if case .direct(let pod, _) = action { directed.insert(pod.uid) }
  }
}
