package import JSON
package import Kubernetes

/// A kind of object whose controller creates Pods from a template.
package enum WorkloadKind: String, Sendable {
  case deployment = "apps/Deployment"
  case statefulSet = "apps/StatefulSet"
  case daemonSet = "apps/DaemonSet"
  case job = "batch/Job"
  case cronJob = "batch/CronJob"

  package init?(_ kind: AdmissionRequest.Kind) { self.init(rawValue: "\(kind.group)/\(kind.kind)") }

  /// The Pod template in a workload's `spec`.
  package func template(in spec: JSONNode) throws(JSONError) -> JSONNode? {
    try self == .cronJob ? spec.field("jobTemplate", "spec", "template") : spec.field("template")
  }
}
