import HookFacts
import JSON
import Kubernetes
import PodContract
import PodInjection

/// A workload that names the hook's key or opt-in, in its own metadata or a template's, and does not opt out.
struct GuardRequest: Sendable, Equatable {
  /// The kinds whose Pod templates can change while their Pods run.
  static let kinds: [BuiltInKind] = [
    .deployment, .statefulSet, .daemonSet, .replicaSet, .replicationController, .cronJob,
  ]

  let kind: BuiltInKind
  let reference: ObjectReference
  /// The key in its own namespace. The name is empty if it names no valid one.
  let key: NamespacedKey
  /// Whether its Pod template opts in. Otherwise its Pods never get the sidecar.
  let isOptedIn: Bool

  var workload: WorkloadReference { WorkloadReference(kind, reference) }

  /// Returns nil if the workload does not ask for the guard, is a Deployment's ReplicaSet, or has a key for
  /// each Pod or only for its start.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  init?(_ object: JSONNode, kind: BuiltInKind, of identity: HookIdentity) throws(JSONError) {
    guard let metadata = try object.field("metadata"),
      try WorkloadReference(ownerIn: metadata)?.kind != "Deployment"
    else { return nil }
    let job = try object.field("spec", "jobTemplate")
    let pod = try (job ?? object).field("spec", "template", "metadata")
    guard let request = identity.request(in: [pod, try job?.field("metadata"), metadata]) else {
      return nil
    }
    // Each such Pod is gone before the next of its name is created, so it stands in no guarded Pod's way.
    if kind == .statefulSet, request.isOptedIn, KeyTemplate(request.key ?? "").isPerPod {
      return nil
    }
    // Its old Pods have started, and so would not hold the key either.
    if request.isOptedIn, InitOnlyGuard.applies(toWorkload: object, of: identity) { return nil }
    func text(_ name: String) throws(JSONError) -> String { try metadata.field(name)?.string ?? "" }
    self.kind = kind
    reference = ObjectReference(
      namespace: try text("namespace"), name: try text("name"), uid: try text("uid"))
    key = NamespacedKey(untrusted: request.key, in: reference.namespace)
    isOptedIn = request.isOptedIn
  }
}
