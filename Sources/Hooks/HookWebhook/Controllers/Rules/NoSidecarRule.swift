import Core
import JSON
import Kubernetes
import PodContract

/// Reports the Pods that ask for the guard and have no sidecar, and the workloads whose Pods would get none. They
/// were created while the hook was not installed, as in a cluster's restore, or by a workload from such a time.
/// It also reports a key whose guard is off.
struct NoSidecarRule: KeyRule {
  /// When each object last had its Event, by UID.
  private var reportedAt: [String: Duration] = [:]

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let known = exchange(&reportedAt, with: [:])
    let unguarded: [(ObjectReference, PodEventReporter.Kind)] =
      view.podsWithoutSidecar.map {
        ($0.reference, $0.isOptedIn ? .noSidecar(isExempt: $0.isExempt) : .notOptedIn(.pod))
      }
      + view.guardRequests.filter { !$0.isOptedIn }.map { ($0.reference, .notOptedIn($0.kind)) }
    for (object, event) in unguarded {
      var last = known[object.uid]
      if last.map({ view.now - $0 >= PodEventReporter.repeatInterval }) ?? true {
        decision.actions.append(.report(object, event))
        last = view.now
      }
      reportedAt[object.uid] = last
      decision.decideAgain(at: last.map { $0 + PodEventReporter.repeatInterval })
    }
    let count = view.podsWithoutSidecar.count { !$0.isExempt }
    decision.actions.append(.export(.unguardedPods, count > 0 ? [.init(view.key): count] : [:]))
    decision.actions.append(.export(.guardOff, view.isGuardOff ? [.init(view.key): 1] : [:]))
    return decision
  }
}

/// A Pod that names the hook's key or opt-in, and has no sidecar.
struct PodWithoutSidecar: Sendable {
  let reference: ObjectReference
  let key: NamespacedKey
  /// Whether a restart would not guard it either.
  let isExempt: Bool
  let isOptedIn: Bool
  /// The Pod's workload, or the Pod itself if it has none.
  let owner: WorkloadReference

  /// Returns nil if the Pod does not ask for the guard.
  init?(
    _ pod: KubernetesPod, metadata: JSONNode?, owner: WorkloadReference?, of identity: HookIdentity
  ) throws(JSONError) {
    guard let request = identity.request(in: [metadata]) else { return nil }
    reference = pod.reference
    key = NamespacedKey(untrusted: request.key, in: reference.namespace)
    isOptedIn = request.isOptedIn
    self.owner = owner ?? WorkloadReference(.pod, reference)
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
