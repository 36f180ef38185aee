/// Names the object that controls a Pod, such as a ReplicaSet.
package struct ControllerReference: Sendable, Hashable {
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
    guard let kind = BuiltInKind(rawValue: kind), BuiltInKind.podControllers.contains(kind),
      !name.isEmpty
    else { return nil }
    return kind.path(of: name, in: namespace)
  }
}
