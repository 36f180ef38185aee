import HookFacts
import JSON
import Kubernetes
import PodContract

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
    let isMember = owner?.kind == "StatefulSet"
    let name = request.key.map { isMember ? KeyTemplate($0).key(ofPod: pod.reference.name) : $0 }
    key = NamespacedKey(untrusted: name, in: reference.namespace)
    isOptedIn = request.isOptedIn
    self.owner = owner ?? WorkloadReference(.pod, reference)
    isExempt =
      try pod.annotation("kubernetes.io/config.mirror") != nil
      || ["kube-system", identity.hookName].contains(pod.reference.namespace)
  }
}
