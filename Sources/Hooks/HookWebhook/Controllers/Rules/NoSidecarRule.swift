import Core
import JSON
import Kubernetes
import PodContract

/// Reports the Pods that have the hook's annotations but no sidecar. They were created while the hook
/// was not installed, as in a cluster's restore. It also reports a key whose guard is off.
struct NoSidecarRule: KeyRule {
  /// When each Pod last had its Event, by UID.
  private var reportedAt: [String: Duration] = [:]

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let known = exchange(&reportedAt, with: [:])
    for pod in view.podsWithoutSidecar {
      var last = known[pod.reference.uid]
      if last.map({ view.now - $0 >= PodEventReporter.repeatInterval }) ?? true {
        decision.actions.append(.report(pod.reference, .noSidecar(isExempt: pod.isExempt)))
        last = view.now
      }
      reportedAt[pod.reference.uid] = last
      decision.decideAgain(at: last.map { $0 + PodEventReporter.repeatInterval })
    }
    let count = view.podsWithoutSidecar.count { !$0.isExempt }
    decision.actions.append(.export(.unguardedPods, count > 0 ? [.init(view.key): count] : [:]))
    decision.actions.append(.export(.guardOff, view.isGuardOff ? [.init(view.key): 1] : [:]))
    return decision
  }
}

/// A Pod that has the hook's annotations but no sidecar.
struct PodWithoutSidecar: Sendable {
  let reference: ObjectReference
  let key: NamespacedKey
  /// Whether a restart would not guard it either.
  let isExempt: Bool

  /// Returns nil if the Pod has not opted in.
  init?(_ pod: KubernetesPod, of identity: HookIdentity) throws(JSONError) {
    guard try pod.annotation(identity.guardAnnotation) == "true" else { return nil }
    reference = pod.reference
    key = NamespacedKey(
      untrusted: try pod.annotation(identity.keyAnnotation), in: reference.namespace)
    isExempt =
      try pod.annotation("kubernetes.io/config.mirror") != nil
      || ["kube-system", identity.hookName].contains(pod.reference.namespace)
  }
}

extension NamespacedKey {
  /// Creates a key from an annotation that admission may have refused. An invalid one is empty.
  init(untrusted key: String?, in namespace: String) {
    self.init(namespace: namespace, key: key.flatMap { Self.isValid(key: $0) ? $0 : nil } ?? "")
  }
}
