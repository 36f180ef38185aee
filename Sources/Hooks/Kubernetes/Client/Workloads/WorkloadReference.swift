import Core
import JSON

/// Names the object that controls a Pod, such as a ReplicaSet.
package struct WorkloadReference: Sendable, Hashable {
  package let kind: String
  package let namespace: String
  package let name: String

  /// Cuts the kind and the name to the longest valid ones. The API server checks neither in an owner.
  package init(kind: String, namespace: String, name: String) {
    self.kind = kind.truncated(toBytes: 63)
    self.namespace = namespace
    self.name = name.truncated(toBytes: 253)
  }

  /// Parses an owner in the form `Kind/name`.
  package init(_ owner: String, in namespace: String) {
    let parts = owner.split(separator: "/", maxSplits: 1).map(String.init)
    self.init(kind: parts.first ?? "", namespace: namespace, name: parts.dropFirst().first ?? "")
  }

  /// Reads the controller of an object from its `metadata`. Returns nil if it has none.
  init?(ownerIn metadata: JSONNode?) throws(JSONError) {
    let owner = try metadata?.field("ownerReferences")?.elements.first {
      (try? $0.field("controller"))?.bool == true
    }
    guard let owner else { return nil }
    self.init(
      kind: try owner.field("kind")?.string ?? "",
      namespace: try metadata?.field("namespace")?.string ?? "",
      name: try owner.field("name")?.string ?? "")
  }

  /// The Deployment of a ReplicaSet, whose name is the Deployment's and a hash. Other controllers stand for
  /// themselves.
  package var workload: Self {
    guard kind == "ReplicaSet", let end = name.lastIndex(of: "-") else { return self }
    return Self(kind: "Deployment", namespace: namespace, name: String(name[..<end]))
  }

  /// The object's path, or nil if its kind is not built in.
  var path: String? {
    guard let kind = BuiltInKind(rawValue: kind),
      kind == .deployment || BuiltInKind.podControllers.contains(kind),
      !name.isEmpty
    else { return nil }
    return kind.path(of: name, in: namespace)
  }
}
