import Core

/// Names the object that controls a Pod, such as a ReplicaSet.
package struct ControllerReference: Sendable, Hashable {
  /// The built-in kinds that create Pods, each with the path of its API group. ReplicaSets and Jobs
  /// come last, because clusters keep many old ones.
  static let groups: KeyValuePairs = [
    "StatefulSet": "/apis/apps/v1", "DaemonSet": "/apis/apps/v1",
    "ReplicationController": "/api/v1", "ReplicaSet": "/apis/apps/v1", "Job": "/apis/batch/v1",
  ]

  package let kind: String
  package let namespace: String
  package let name: String

  package init(kind: String, namespace: String, name: String) {
    self.kind = kind
    self.namespace = namespace
    self.name = name
  }

  /// The object's path, or nil if its kind is not built in.
  var path: String? {
    guard let group = Self.groups.first(where: { $0.key == kind })?.value, !name.isEmpty else {
      return nil
    }
    return "\(group)/namespaces/\(PercentEncoding.encode(namespace))/\(kind.lowercased())s/"
      + PercentEncoding.encode(name)
  }
}
