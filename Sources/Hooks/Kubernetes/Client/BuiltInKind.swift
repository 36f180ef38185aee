/// The built-in kinds that are Pods or create them, directly or through another object.
enum BuiltInKind: String, CaseIterable {
  case deployment = "Deployment"
  case statefulSet = "StatefulSet"
  case daemonSet = "DaemonSet"
  case replicaSet = "ReplicaSet"
  case cronJob = "CronJob"
  case job = "Job"
  case replicationController = "ReplicationController"
  case pod = "Pod"

  /// The kinds that own Pods. ReplicaSets and Jobs come last, because clusters keep many old ones.
  static let podControllers: [Self] = [
    .statefulSet, .daemonSet, .replicationController, .replicaSet, .job,
  ]

  /// The path of the kind's API group.
  var group: String {
    switch self {
    case .deployment, .statefulSet, .daemonSet, .replicaSet: "/apis/apps/v1"
    case .cronJob, .job: "/apis/batch/v1"
    case .replicationController, .pod: "/api/v1"
    }
  }

  /// The kind's name in paths, such as `jobs`.
  var resource: String { rawValue.lowercased() + "s" }

  /// Selects all objects of this kind in the cluster.
  var all: ObjectSelector { ObjectSelector(path: "\(group)/\(resource)", label: "") }
}
