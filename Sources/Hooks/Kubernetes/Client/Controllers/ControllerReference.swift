import Core

/// Names the object that controls a Pod, such as a ReplicaSet.
package struct ControllerReference: Sendable, Hashable {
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

  /// A value that all ReplicaSets of a Deployment share, and all Jobs of a CronJob. Their names end in
  /// a hash or a time. Other controllers stand for themselves.
  package var workload: Self {
    guard kind == "ReplicaSet" || mayBeScheduledJob, let end = name.lastIndex(of: "-") else {
      return self
    }
    return Self(kind: kind, namespace: namespace, name: String(name[..<end]))
  }

  /// Whether it has the name that a CronJob gives to a Job, which ends in minutes since 1970.
  var mayBeScheduledJob: Bool {
    kind == "Job" && name.reversed().prefix { $0.isASCII && $0.isNumber }.count == 8
  }

  /// The object's path, or nil if its kind is not built in.
  var path: String? {
    guard let kind = BuiltInKind(rawValue: kind), BuiltInKind.podControllers.contains(kind),
      !name.isEmpty
    else { return nil }
    return kind.path(of: name, in: namespace)
  }
}
