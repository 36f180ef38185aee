import Core
package import JSON
import NIOHTTP1

/// Finds the Pods of built-in workloads, and wakes their controllers. Reads are consistent.
package struct WorkloadClient: Sendable {
  /// The annotation that the chart's admission policies let the webhook change, so that a controller acts at once.
  package static let wakeAnnotation = "hippocampus.kaidotio.github.io/woken-at"
  /// Each claim of a Pod costs a request.
  private static let maximumClaims = 16

  private let client: KubernetesClient

  package init(_ client: KubernetesClient) { self.client = client }

  /// Returns a workload, or nil if it is gone or not built in.
  ///
  /// - Throws: `KubernetesError` if it cannot be read.
  package func object(_ reference: WorkloadReference) async throws(KubernetesError) -> JSONNode? {
    guard let path = reference.path else { return nil }
    return try await client.object(at: path)
  }

  /// Passes each ReplicaSet of a Deployment to `receive`.
  ///
  /// - Parameters:
  ///   - reference: The Deployment, or one of its ReplicaSets. Other kinds have none.
  ///   - object: The object that `reference` names.
  /// - Throws: `KubernetesError` if the ReplicaSets cannot be listed.
  package func forEachReplicaSet(
    of reference: WorkloadReference, _ object: JSONNode, _ receive: (JSONNode) -> Void
  ) async throws(KubernetesError) {
    guard reference.workload.kind == "Deployment" else { return }
    let selector = ObjectSelector(
      path: BuiltInKind.replicaSet.all(in: reference.namespace).path,
      label: Self.requirements(of: object, kind: reference.kind).joined(separator: ","))
    _ = try await client.list(selector) { node in
      let owner = try? WorkloadReference(ownerIn: node.field("metadata"))
      if owner == reference.workload { receive(node) }
    }
  }

  /// Passes the metadata of each unfinished Pod of a workload to `receive`, with its controller. That includes
  /// terminating Pods, and those of other revisions. A Job has only those of its CronJob.
  ///
  /// - Parameters:
  ///   - reference: The workload, or one of its ReplicaSets or Jobs.
  ///   - object: The object that `reference` names.
  ///   - label: The label of the Pods to leave out.
  ///   - jobLabel: The label of the Jobs to leave out.
  /// - Throws: `KubernetesError` if the Pods cannot be listed.
  package func forEachPod(
    of reference: WorkloadReference, _ object: JSONNode, lacking label: String?, _ jobLabel: String,
    _ receive: (KubernetesPod, WorkloadReference) -> Void
  ) async throws(KubernetesError) {
    var jobs: Set<WorkloadReference> = []
    if reference.kind == "Job" {
      let owner = try? WorkloadReference(ownerIn: object.field("metadata"))
      guard let owner, owner.kind == "CronJob" else { return }
      jobs = try await self.jobs(of: owner, lacking: jobLabel)
      if jobs.isEmpty { return }
    }
    let requirements =
      Self.requirements(of: object, kind: reference.kind) + (label.map { ["!\($0)"] } ?? [])
    let selector = requirements.joined(separator: ",")
    _ = try await client.list(.unfinishedPods(namespace: reference.namespace, label: selector)) {
      node throws(KubernetesError) in
      let pod = try KubernetesPod(decoding: node)
      guard let owner = try? pod.controller(),
        owner.workload == reference.workload || jobs.contains(owner)
      else { return }
      receive(pod, owner)
    }
  }

  /// Returns the node on which another Pod of the same Deployment has, or will get, one of a Pod's
  /// `ReadWriteOnce` volumes.
  /// Only Pods on that node can share it
  /// (https://kubernetes.io/docs/concepts/storage/persistent-volumes/#access-modes).
  ///
  /// - Returns: Nil if there is none, or if several nodes show that the storage does not enforce the mode.
  /// - Throws: `KubernetesError` if a Pod, the ReplicaSet or a claim cannot be read.
  package func volumeNode(of pod: ObjectReference) async throws(KubernetesError) -> String? {
    guard let found = try await client.pod(pod), let owner = try? found.controller(),
      let replicaSet = try await object(owner)
    else { return nil }
    var claims: Set<String> = []
    for name in Set((try? found.claimNames()) ?? []).sorted().prefix(Self.maximumClaims) {
      let path = KubernetesClient.path("persistentvolumeclaims", name, in: pod.namespace)
      let claim = try await client.object(at: path)
      let modes = try? claim?.field("spec", "accessModes")
      if modes?.elements.compactMap(\.string) == ["ReadWriteOnce"] { claims.insert(name) }
    }
    if claims.isEmpty { return nil }
    var selector = ObjectSelector.unfinishedPods(
      namespace: pod.namespace,
      label: Self.requirements(of: replicaSet, kind: owner.kind).joined(separator: ","))
    selector.isMetadataOnly = false
    var bound: Set<String> = []
    var mounted: Set<String> = []
    _ = try await client.list(selector) { node throws(KubernetesError) in
      let other = try KubernetesPod(decoding: node)
      guard let name = other.node, !claims.isDisjoint(with: (try? other.claimNames()) ?? []) else {
        return
      }
      bound.insert(name)
      if !other.hasNeverRun { mounted.insert(name) }
    }
    let nodes = mounted.isEmpty ? bound : mounted
    return nodes.count == 1 ? nodes.first : nil
  }

  /// Returns label requirements that the Pods of all revisions of a workload meet.
  private static func requirements(of workload: JSONNode, kind: String) -> [String] {
    if kind == "Job" { return ["batch.kubernetes.io/job-name"] }
    let selector = try? workload.field("spec", "selector")
    let labels = kind == "ReplicationController" ? selector : try? selector?.field("matchLabels")
    return (labels?.members ?? []).filter { !$0.key.hasSuffix("pod-template-hash") }
      .map { "\($0.key)=\($0.value.string ?? "")" }
  }

  /// Returns the Jobs of a CronJob that lack a label, including those that were started by hand.
  private func jobs(of cronJob: WorkloadReference, lacking label: String)
    async throws(KubernetesError)
    -> Set<WorkloadReference>
  {
    let namespace = cronJob.namespace
    var selector = BuiltInKind.job.all(in: namespace)
    selector.isMetadataOnly = true
    var found: Set<WorkloadReference> = []
    _ = try await client.list(selector) { node in
      guard (try? WorkloadReference(ownerIn: node.field("metadata"))) == cronJob,
        (try? node.field("metadata", "labels", label)) == nil,
        let name = try? node.field("metadata", "name")?.string
      else { return }
      found.insert(WorkloadReference(kind: "Job", namespace: namespace, name: name))
    }
    return found
  }

  /// Changes an annotation, so that the controller tries at once to create its Pods, whatever its
  /// backoff. Does nothing if the workload is gone or not built in.
  ///
  /// - Returns: The size of the object that was rewritten, in bytes.
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func wake(
    _ reference: WorkloadReference, at unixMilliseconds: Int
  ) async throws(KubernetesError) -> Int {
    guard let path = reference.path else { return 0 }
    let time = RFC3339Timestamp.text(unixMilliseconds: unixMilliseconds)
    let patch: JSONValue = ["metadata": ["annotations": [Self.wakeAnnotation: .string(time)]]]
    return try await client.change(
      .init(
        method: .PATCH, target: path, body: patch.encoded,
        contentType: KubernetesClient.strategicPatch, timeout: .seconds(5)))
  }
}
