package import JSON

/// A ReplicaSet, StatefulSet, DaemonSet, ReplicationController or Job. It retains its whole response.
package struct PodController: Sendable {
  package let reference: WorkloadReference
  /// The annotations of its Pod template.
  package let podAnnotations: JSONNode?
  /// Whether its status shows fewer Pods than it should create.
  package let lacksPods: Bool
  /// Its `spec.replicas`, or 0 if it is being deleted.
  package let replicas: Int
  /// The size of its JSON.
  package let byteCount: Int
  /// Its own controller, such as a Job's CronJob.
  let owner: WorkloadReference?
  /// Label requirements that the Pods of all revisions of its workload meet.
  let workloadLabels: [String]

  init(kind: String, decoding node: JSONNode) throws(KubernetesError) {
    func field(_ section: String, _ name: String) -> JSONNode? { try? node.field(section, name) }
    func count(_ name: String) -> Int { field("status", name)?.integer ?? 0 }
    guard let namespace = field("metadata", "namespace")?.string,
      let name = field("metadata", "name")?.string
    else { throw KubernetesError(.malformed, "the response is not a \(kind)") }
    reference = WorkloadReference(kind: kind, namespace: namespace, name: name)
    byteCount = node.byteCount
    podAnnotations = try? node.field("spec", "template", "metadata", "annotations")
    let isShort: Bool
    switch kind {
    case "DaemonSet": isShort = count("currentNumberScheduled") < count("desiredNumberScheduled")
    case "Job":
      // Each condition of a Job means that it is suspended, ending or over.
      let isHalted = (field("status", "conditions")?.elements ?? []).contains {
        (try? $0.field("status"))?.string == "True"
      }
      // Without `completions`, the first success ends the creation of Pods.
      let left =
        field("spec", "completions")?.integer.map { $0 - count("succeeded") }
        ?? (count("succeeded") > 0 ? 0 : .max)
      isShort = !isHalted && count("active") < min(field("spec", "parallelism")?.integer ?? 1, left)
    default: isShort = count("replicas") < field("spec", "replicas")?.integer ?? 1
    }
    let isBeingDeleted = field("metadata", "deletionTimestamp")?.string != nil
    lacksPods = isShort && !isBeingDeleted
    replicas = isBeingDeleted ? 0 : max(field("spec", "replicas")?.integer ?? 1, 0)
    owner = try? WorkloadReference(ownerIn: node.field("metadata"))
    let selector = field("spec", "selector")
    workloadLabels =
      switch kind {
      case "Job": ["batch.kubernetes.io/job-name"]
      case "ReplicationController": Self.requirements(selector)
      default: Self.requirements(try? selector?.field("matchLabels"))
      }
  }

  /// Converts a map of labels to requirements that all revisions meet.
  static func requirements(_ labels: JSONNode?) -> [String] {
    (labels?.members ?? []).filter { !$0.key.hasSuffix("pod-template-hash") }
      .map { "\($0.key)=\($0.value.string ?? "")" }
  }
}
