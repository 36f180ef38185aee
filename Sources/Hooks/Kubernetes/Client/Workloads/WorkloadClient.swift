import Core
import JSON
import NIOHTTP1

/// Finds the Pods of built-in workloads, and wakes their controllers. Reads are consistent.
package struct WorkloadClient: Sendable {
  /// The only field that the chart's admission policy lets the webhook change.
  private static let wakeAnnotation = "hippocampus.kaidotio.github.io/woken-at"

  private let client: KubernetesClient

  package init(_ client: KubernetesClient) { self.client = client }

  /// Counts the unfinished Pods of a workload that lack a label. That includes
  /// terminating Pods, and those of other revisions.
  ///
  /// - Parameters:
  ///   - reference: The workload, or one of its ReplicaSets or Jobs.
  ///   - label: The label of the Pods to leave out.
  ///   - jobLabel: The label of the Jobs whose Pods all have `label`.
  /// - Returns: The number, and the first three in the order of their names, with terminating Pods
  ///   last. There are none if the workload is gone or not built in, or for a Job without a CronJob.
  /// - Throws: `KubernetesError` if the workload or the Pods cannot be read.
  package func pods(
    ofWorkload reference: WorkloadReference, lacking label: String, _ jobLabel: String
  ) async throws(KubernetesError) -> (count: Int, first: [ObjectReference]) {
    guard let path = reference.path, let object = try await client.object(at: path) else {
      return (0, [])
    }
    var jobs: Set<WorkloadReference> = []
    if reference.kind == "Job" {
      let owner = try? WorkloadReference(ownerIn: object.field("metadata"))
      guard let owner, owner.kind == "CronJob" else { return (0, []) }
      jobs = try await self.jobs(of: owner, lacking: jobLabel)
      if jobs.isEmpty { return (0, []) }
    }
    let requirements = Self.requirements(of: object, kind: reference.kind) + ["!\(label)"]
    let selector = requirements.joined(separator: ",")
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
        contentType: "application/merge-patch+json", timeout: .seconds(5)))
  }
}
