import JSON

/// A Deployment and those of its ReplicaSets that want Pods
/// (https://kubernetes.io/docs/concepts/workloads/controllers/deployment/).
package struct Rollout: Sendable, Equatable {
  /// One ReplicaSet.
  package struct Revision: Sendable, Equatable {
    package let reference: ObjectReference
    /// Its `resourceVersion`.
    let version: String
    /// The Deployment controller gives the highest number to the current revision, also after an undo.
    package let number: Int
    package let replicas: Int
    /// How many of its Pods have been Ready for the Deployment's `minReadySeconds`.
    package let availableCount: Int
    /// The key that guards its Pods, if any.
    package let key: String?
  }

  /// A tenant can create any number of ReplicaSets.
  private static let maximumRevisions = 64

  /// How many Pods the Deployment wants.
  package let replicas: Int
  /// Whether it has the strategy `RollingUpdate`, is not paused, and its controller has seen its last change.
  package let isRolling: Bool
  private let currentNumber: Int?
  /// Nil until the Deployment controller has created the ReplicaSet.
  package private(set) var current: Revision?
  package private(set) var older: [Revision] = []

  init(_ deployment: JSONNode) {
    func field(_ section: String, _ name: String) -> JSONNode? {
      try? deployment.field(section, name)
    }
    replicas = field("spec", "replicas")?.integer ?? 1
    isRolling =
      (try? deployment.field("spec", "strategy", "type"))?.string == "RollingUpdate"
      && field("spec", "paused")?.bool != true
      && field("status", "observedGeneration")?.integer == field("metadata", "generation")?.integer
    currentNumber = Self.number(of: deployment)
  }

  mutating func add(_ replicaSet: JSONNode, key: String?) {
    func text(_ name: String) -> String { (try? replicaSet.field("metadata", name))?.string ?? "" }
    func count(_ section: String, _ name: String) -> Int {
      (try? replicaSet.field(section, name))?.integer ?? 0
    }
    let revision = Revision(
      reference: ObjectReference(
        namespace: text("namespace"), name: text("name"), uid: text("uid")),
      version: text("resourceVersion"), number: Self.number(of: replicaSet) ?? 0,
      replicas: count("spec", "replicas"), availableCount: count("status", "availableReplicas"),
      key: key)
    if revision.number >= current?.number ?? currentNumber ?? .max {
      // A higher number means that the Deployment has changed since it was read.
      current = revision
    } else if revision.replicas > 0, older.count < Self.maximumRevisions {
      older.append(revision)
    }
  }

  /// Whether the ReplicaSets belong to the version of the Deployment that was read.
  package var isConsistent: Bool { current != nil && current?.number == currentNumber }

  private static func number(of object: JSONNode) -> Int? {
    let text = try? object.field("metadata", "annotations", "deployment.kubernetes.io/revision")
    return text?.string.flatMap { Int($0) }
  }
}
