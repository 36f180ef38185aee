import Core
package import JSON
import NIOHTTP1

/// Reads and wakes the built-in controllers of Pods. Reads are consistent, and nothing is cached.
package struct WorkloadClient: Sendable {
  /// The only field that the chart's admission policy lets the webhook change.
  private static let wakeAnnotation = "hippocampus.kaidotio.github.io/woken-at"

  private let client: KubernetesClient

  package init(_ client: KubernetesClient) { self.client = client }

  /// Returns a controller, or nil if it does not exist or its kind is not built in. A Deployment counts too.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func get(_ reference: WorkloadReference) async throws(KubernetesError) -> PodController? {
    guard let path = reference.path, let root = try await client.object(at: path) else {
      return nil
    }
    return try PodController(kind: reference.kind, decoding: root)
  }

  /// Passes each controller of the cluster to `receive`, page by page.
  ///
  /// - Throws: `KubernetesError` at the first kind that cannot be listed.
  package func list(_ receive: (PodController) -> Void) async throws(KubernetesError) {
    for kind in BuiltInKind.podControllers {
      _ = try await client.list(kind.all) { node throws(KubernetesError) in
        receive(try PodController(kind: kind.rawValue, decoding: node))
      }
    }
  }

  /// Counts the unfinished Pods of a controller's workload that lack a label. That includes
  /// terminating Pods, and those of other revisions.
  ///
  /// - Returns: The number, and the first three in the order of their names, with terminating Pods
  ///   last. There are none if ``get(_:)`` would return nil, or for a Job without a CronJob.
  /// - Throws: `KubernetesError` if the controller or the Pods cannot be read.
  package func pods(
    ofWorkload reference: WorkloadReference, lacking label: String
  ) async throws(KubernetesError) -> (count: Int, first: [ObjectReference]) {
    guard let controller = try await get(reference),
      reference.kind != "Job" || controller.owner?.kind == "CronJob"
    else { return (0, []) }
    let jobs = reference.kind == "Job" ? try await jobs(beside: controller) : []
    let selector = (controller.workloadLabels + ["!\(label)"]).joined(separator: ",")
    var count = 0
    var staying: [ObjectReference] = []
    var leaving: [ObjectReference] = []
    _ = try await client.list(.unfinishedPods(namespace: reference.namespace, label: selector)) {
      node throws(KubernetesError) in
      let pod = try KubernetesPod(decoding: node)
      guard let owner = try? pod.controller(),
        owner.workload == reference.workload || jobs.contains(owner)
      else { return }
      count += 1
      if pod.isBeingDeleted {
        leaving = Array((leaving + [pod.reference]).prefix(3))
      } else {
        staying = Array((staying + [pod.reference]).prefix(3))
      }
    }
    return (count, Array((staying + leaving).prefix(3)))
  }

  /// Returns all Jobs of a Job's CronJob, including those that were started by hand.
  private func jobs(beside job: PodController) async throws(KubernetesError)
    -> Set<WorkloadReference>
  {
    let namespace = job.reference.namespace
    var selector = BuiltInKind.job.all(in: namespace)
    selector.isMetadataOnly = true
    var found: Set<WorkloadReference> = []
    _ = try await client.list(selector) { node in
      guard (try? WorkloadReference(ownerIn: node.field("metadata"))) == job.owner,
        let name = try? node.field("metadata", "name")?.string
      else { return }
      found.insert(WorkloadReference(kind: "Job", namespace: namespace, name: name))
    }
    return found
  }

  /// Reads a Deployment, and then its ReplicaSets.
  ///
  /// - Parameter key: Returns the key in the annotations of a Pod template.
  /// - Returns: Nil if the Deployment does not exist.
  /// - Throws: `KubernetesError` if a request fails.
  package func rollout(
    of deployment: WorkloadReference, key: (_ annotations: JSONNode) -> String?
  ) async throws(KubernetesError) -> Rollout? {
    guard let path = deployment.path, let root = try await client.object(at: path) else {
      return nil
    }
    var rollout = Rollout(root)
    let labels = PodController.requirements(try? root.field("spec", "selector", "matchLabels"))
    let selector = BuiltInKind.replicaSet.all(
      in: deployment.namespace, label: labels.joined(separator: ","))
    _ = try await client.list(selector) { node in
      guard (try? WorkloadReference(ownerIn: node.field("metadata"))) == deployment else {
        return
      }
      let annotations = try? node.field("spec", "template", "metadata", "annotations")
      rollout.add(node, key: annotations.flatMap(key))
    }
    return rollout
  }

  /// Lowers the replicas of a ReplicaSet by one. Does nothing if that is gone.
  ///
  /// - Throws: `.conflict` if it has changed since it was read, or another `KubernetesError` if the patch
  ///   fails.
  package func scaleDown(_ revision: Rollout.Revision) async throws(KubernetesError) {
    let patch: JSONValue = [
      "metadata": ["resourceVersion": .string(revision.version)],
      "spec": ["replicas": .number(String(revision.replicas - 1))],
    ]
    try await client.merge(patch, into: .replicaSet, revision.reference)
  }

  /// Changes an annotation, so that the controller tries at once to create its Pods, whatever its
  /// backoff. Does nothing if ``get(_:)`` would return nil.
  ///
  /// - Throws: `KubernetesError` if the patch is refused or takes more than 5 seconds.
  package func wake(
    _ reference: WorkloadReference, at unixMilliseconds: Int
  ) async throws(KubernetesError) {
    guard let path = reference.path else { return }
    let time = RFC3339Timestamp.text(unixMilliseconds: unixMilliseconds)
    let patch: JSONValue = ["metadata": ["annotations": [Self.wakeAnnotation: .string(time)]]]
    try await client.change(
      .init(
        method: .PATCH, target: path, body: patch.encoded,
        contentType: "application/merge-patch+json", timeout: .seconds(5)))
  }
}
