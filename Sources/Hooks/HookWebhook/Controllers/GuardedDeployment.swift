import JSON
import Kubernetes
import PodContract

/// What the controller keeps about a Deployment whose Pod template has the guard.
struct GuardedDeployment: Sendable, Equatable {
  let reference: ObjectReference
  /// The key in its own namespace.
  let key: NamespacedKey
  /// Whether it wants a Pod and has none.
  let hasNoPod: Bool
  /// Whether its controller waits for new Pods to be Ready before it ends the old ones. It is false
  /// with `standby: ready`, where they need no key for that.
  let isRollingOut: Bool
  /// Changes with each step of a rollout.
  private let version: String

  var controller: WorkloadReference {
    WorkloadReference(kind: "Deployment", namespace: reference.namespace, name: reference.name)
  }

  /// Returns nil unless the Deployment has opted in.
  init?(_ object: JSONNode, of identity: HookIdentity) throws(JSONError) {
    let annotations = try object.field("spec", "template", "metadata", "annotations")
    guard let name = identity.guardedKey(in: annotations),
      try object.field("metadata", "deletionTimestamp") == nil
    else { return nil }
    func text(_ name: String) throws(JSONError) -> String {
      try object.field("metadata", name)?.string ?? ""
    }
    reference = ObjectReference(
      namespace: try text("namespace"), name: try text("name"), uid: try text("uid"))
    key = NamespacedKey(namespace: reference.namespace, key: name)
    version = try text("resourceVersion")
    let podCount = try object.field("status", "replicas")?.integer ?? 0
    let updatedCount = try object.field("status", "updatedReplicas")?.integer ?? 0
    let replicas = try object.field("spec", "replicas")?.integer ?? 1
    let strategy = try object.field("spec", "strategy", "type")?.string
    let isPaused = try object.field("spec", "paused")?.bool == true
    let standby = try annotations?.field(identity.standbyAnnotation)?.string
    hasNoPod = podCount == 0 && replicas > 0
    isRollingOut =
      podCount > updatedCount && strategy == "RollingUpdate" && !isPaused && standby != "ready"
  }
}
