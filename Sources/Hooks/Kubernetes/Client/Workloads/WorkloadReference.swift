import Core
package import JSON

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

  package init(_ kind: BuiltInKind, _ object: ObjectReference) {
    self.init(kind: kind.rawValue, namespace: object.namespace, name: object.name)
  }

  /// Reads the controller of an object from its `metadata`. Returns nil if it has none.
  ///
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package init?(ownerIn metadata: JSONNode?) throws(JSONError) {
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

  /// Whether its kind is one of ``BuiltInKind/podOwners``.
  package var isBuiltIn: Bool { BuiltInKind.podOwners.contains { $0.rawValue == kind } }

  /// The object's path, or nil if its kind is not built in.
  var path: String? {
    guard isBuiltIn || kind == "Deployment", !name.isEmpty else { return nil }
    return BuiltInKind(rawValue: kind)?.path(of: name, in: namespace)
  }
}
