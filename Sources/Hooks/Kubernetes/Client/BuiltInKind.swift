import Core

/// The built-in kinds that are Pods or create them, directly or through another object.
package enum BuiltInKind: String, CaseIterable, Sendable {
  case deployment = "Deployment"
  case statefulSet = "StatefulSet"
  case daemonSet = "DaemonSet"
  case replicaSet = "ReplicaSet"
  case cronJob = "CronJob"
  case job = "Job"
  case replicationController = "ReplicationController"
  case pod = "Pod"

  /// The kinds that create Pods themselves.
  package static let podOwners: [Self] = [
    .statefulSet, .daemonSet, .replicationController, .replicaSet, .job,
  ]

  var apiVersion: String {
    switch self {
    case .deployment, .statefulSet, .daemonSet, .replicaSet: "apps/v1"
    case .cronJob, .job: "batch/v1"
    case .replicationController, .pod: "v1"
    }
  }

  /// The path of the kind's API group.
  var group: String { apiVersion == "v1" ? "/api/v1" : "/apis/\(apiVersion)" }

  /// The percent-encoded path of one object.
  func path(of name: String, in namespace: String) -> String {
    "\(group)/namespaces/\(PercentEncoding.encode(namespace))/\(resource)/"
      + PercentEncoding.encode(name)
  }

  /// The kind's name in paths, such as `jobs`.
  var resource: String { rawValue.lowercased() + "s" }

  /// Selects all objects of this kind in the cluster.
  package var all: ObjectSelector { ObjectSelector(path: "\(group)/\(resource)", label: "") }

  /// Selects objects of this kind in one namespace.
  package func all(in namespace: String) -> ObjectSelector {
    ObjectSelector(
      path: "\(group)/namespaces/\(PercentEncoding.encode(namespace))/\(resource)", label: "")
  }
}
