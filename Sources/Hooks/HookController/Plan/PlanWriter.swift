import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import PodContract

/// Writes what the planners have decided: every gate, label and deletion of a Pod, every change of a Job, and
/// every notice to a sidecar. Each write can be repeated.
struct PlanWriter: Sendable {
  let client: KubernetesClient
  let notices: any NoticeBoard
  let identity: HookIdentity

  func write(_ directive: PodDirective, to pod: ObjectReference) async throws {
    switch directive {
    case .schedule(let placement):
      try await client.removeGate(identity.queueLabel, of: pod, placing: placement)
    case .run: try await setCondition(nil, of: pod)
    case .yield(let reason): try await setCondition(reason.condition, of: pod)
    case .delete(.deadNode): try await evict(pod, isForced: false)
    case .delete(.deadNodeForced): try await evict(pod, isForced: true)
    case .delete(.stuckTerminating): try await client.orphan(pod)
    case .delete(.outdatedInJob): try await client.fail(pod)
    case .delete(.outdated), .delete(.handover), .delete(.adoption), .delete(.misplaced),
      .delete(.freshStart), .delete(.trialEnded):
      try await client.delete(pod, isForced: false)
    }
  }

  func removeDiskGate(of pod: ObjectReference, excluding nodes: Set<String>) async throws {
    let exclusion = Placement.excluding(nodes: nodes, annotation: identity.excludedNodesAnnotation)
    try await client.removeGate(
      identity.diskGate, of: pod, placing: nodes.isEmpty ? .anywhere : exclusion)
  }

  func setHolderLabel(of pod: ObjectReference, isHolder: Bool) async throws {
    try await client.setLabel(identity.holderLabel, to: isHolder ? "true" : nil, of: pod)
  }

  func remind(_ pod: ObjectReference, at unixMilliseconds: Int) async throws {
    let time = RFC3339Timestamp.text(unixMilliseconds: unixMilliseconds)
    let annotations: JSONValue = [WorkloadClient.wakeAnnotation: .string(time)]
    let patch: JSONValue = ["metadata": ["uid": .string(pod.uid), "annotations": annotations]]
    try await client.merge(patch, into: .pod, pod)
  }

  func markAvailable(_ replicaSet: ObjectReference, revision: Int) async throws {
    let labels: JSONValue = [HookIdentity.availableRevisionLabel: .string(String(revision))]
    let patch: JSONValue = ["metadata": ["uid": .string(replicaSet.uid), "labels": labels]]
    try await client.merge(patch, into: .replicaSet, replicaSet)
  }

  /// - Parameter deadline: On the store's clock.
  func post(_ notice: Notice, deadline: Duration) async throws {
    try await notices.post(notice, deadline: deadline)
  }

  /// See ``KeyAction/setState(_:_:_:)``.
  func setState(_ state: QueueState?, _ times: QueueTimes, of entry: QueueEntry) async throws {
    try await client.merge(
      entry.patch(to: state, times, of: identity), into: entry.kind, entry.reference)
  }

  func dequeue(_ job: QueueEntry) async throws {
    let patch: JSONValue = [
      "metadata": ["resourceVersion": .string(job.version), "labels": [identity.queueLabel: .null]]
    ]
    try await client.merge(patch, into: .job, job.reference)
  }

  func clearStartTime(of job: QueueEntry) async throws {
    let patch: JSONValue = [
      "metadata": ["resourceVersion": .string(job.version)], "status": ["startTime": .null],
    ]
    try await client.merge(patch, into: .job, job.reference)
  }

  private func setCondition(_ condition: PodCondition?, of pod: ObjectReference) async throws {
    try await client.setLabel(identity.conditionLabel, to: condition?.rawValue, of: pod)
  }

  private func evict(_ pod: ObjectReference, isForced: Bool) async throws {
    // The admission policy requires this label.
    try await setCondition(.unreachable, of: pod)
    try await client.markAsDisrupted(
      pod, reason: "NodeUnreachable",
      message: "\(identity.serviceName): the node is unreachable and the lock has expired")
    try await client.delete(pod, isForced: isForced)
  }
}
