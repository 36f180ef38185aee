package import HookFacts
package import JSON
package import Kubernetes
package import PodContract
import PodInjection

/// Asks the API server about workloads, where a cache could lag or only the leader has one.
package struct WorkloadSearch: Sendable {
  /// What a controller contributes to `UnguardedPods`.
  private struct Revision {
    var isOlder = false
    var hasOtherKey = false
    /// How many Pods without the key it wants.
    var replicas = 0
    var staying: [ObjectReference] = []
    var leaving: [ObjectReference] = []
  }

  let client: KubernetesClient
  let identity: HookIdentity

  package init(client: KubernetesClient, identity: HookIdentity) {
    self.client = client
    self.identity = identity
  }

  /// Finds the Pods of a workload that can run without the key in its template.
  ///
  /// - Parameter reference: The workload, or one of its ReplicaSets or Jobs.
  package func unguardedPods(of reference: WorkloadReference) async throws -> (
    pods: UnguardedPods, first: [ObjectReference]
  ) {
    let workloads = WorkloadClient(client)
    guard let object = try await workloads.object(reference),
      !InitOnlyGuard.applies(toWorkload: object, of: identity)
    else { return (.init(), []) }
    let ownKey = key(of: object)
    // The other Pods of such a StatefulSet need other keys.
    if reference.kind == "StatefulSet", KeyTemplate(ownKey ?? "").isPerPod { return (.init(), []) }
    let ownNumber = reference.kind == "ReplicaSet" ? Self.number(of: object) : .max
    var revisions: [String: Revision] = [:]
    // A ReplicaSet replaces its Pods, so what it wants counts even while they do not exist.
    try await workloads.forEachReplicaSet(of: reference, object) { replicaSet in
      guard let name = try? replicaSet.field("metadata", "name")?.string else { return }
      let key = key(of: replicaSet)
      var revision = Revision(isOlder: Self.number(of: replicaSet) < ownNumber)
      revision.hasOtherKey = key != nil && key != ownKey
      if key != ownKey, revision.isOlder { revision.replicas = Self.replicas(of: replicaSet) }
      revisions[name] = revision
    }
    let label = revisions.values.contains(where: \.hasOtherKey) ? nil : identity.managedLabel
    try await workloads.forEachPod(of: reference, object, lacking: label, identity.queueLabel) {
      pod, owner in
      if (try? pod.label(identity.managedLabel)) != nil {
        guard revisions[owner.name]?.hasOtherKey == true, canRun(pod) else { return }
      }
      let list = pod.isBeingDeleted ? \Revision.leaving : \Revision.staying
      revisions[owner.name, default: Revision()][keyPath: list].append(pod.reference)
    }
    var pods = UnguardedPods()
    for revision in revisions.values {
      let staying = max(revision.staying.count, revision.replicas)
      pods.count += staying + revision.leaving.count
      if revision.isOlder { pods.wantedCount += staying }
    }
    let first = [\Revision.staying, \Revision.leaving].flatMap { list in
      revisions.values.flatMap { $0[keyPath: list] }.sorted { $0.name < $1.name }.prefix(3)
    }.prefix(3)
    pods.names = first.map(\.name)
    return (pods, Array(first))
  }

  /// Returns all ReplicaSets of the Deployment that has this one.
  package func revisions(beside reference: WorkloadReference, _ object: JSONNode) async throws
    -> [ReplicaSetRevision]
  {
    var found: [ReplicaSetRevision] = []
    try await WorkloadClient(client).forEachReplicaSet(of: reference, object) { replicaSet in
      let available = (try? replicaSet.field("status", "availableReplicas"))?.integer ?? 0
      found.append(
        .init(
          number: Self.number(of: replicaSet), replicas: Self.replicas(of: replicaSet),
          availableCount: available, key: key(of: replicaSet)))
    }
    return found
  }

  /// Returns the replicas of the Deployments and StatefulSets in a namespace whose templates have a key.
  package func replicas(withKey key: String, in namespace: String) async throws
    -> [WorkloadReference: Int]
  {
    var found: [WorkloadReference: Int] = [:]
    for kind in [BuiltInKind.deployment, .statefulSet] {
      _ = try await client.list(kind.all(in: namespace)) { workload in
        guard self.key(of: workload) == key, Self.replicas(of: workload) > 0,
          !InitOnlyGuard.applies(toWorkload: workload, of: identity),
          (try? workload.field("metadata", "deletionTimestamp")) == nil,
          let name = try? workload.field("metadata", "name")?.string
        else { return }
        let reference = WorkloadReference(kind: kind.rawValue, namespace: namespace, name: name)
        found[reference] = Self.replicas(of: workload)
      }
    }
    return found
  }

  /// False for a Pod with the sidecar that has no application, or may not start it.
  private func canRun(_ pod: KubernetesPod) -> Bool {
    (try? pod.annotation(identity.placeholderAnnotation)) != "true"
      && (try? pod.label(identity.conditionLabel)) != PodCondition.deferred.rawValue
  }

  private func key(of workload: JSONNode) -> String? {
    identity.guardedKey(in: try? workload.field("spec", "template", "metadata", "annotations"))
  }

  private static func replicas(of workload: JSONNode) -> Int {
    (try? workload.field("spec", "replicas"))?.integer ?? 1
  }

  private static func number(of replicaSet: JSONNode) -> Int {
    (try? GuardedWorkload.revision(in: replicaSet.field("metadata"))) ?? 0
  }
}
