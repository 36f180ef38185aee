import Core

/// Selects the objects of one collection by label.
package struct ObjectSelector: Sendable {
  /// The percent-encoded path of the collection.
  let path: String
  /// A label selector, such as `name=value`.
  let label: String
  /// A field selector.
  var fields: String?
  /// Whether the API server leaves out everything but the objects' metadata.
  var isMetadataOnly = false

  /// Selects Pods in one namespace, or in all if `namespace` is nil.
  package static func pods(namespace: String? = nil, label: String) -> Self {
    let scope = namespace.map { "/namespaces/\(PercentEncoding.encode($0))" } ?? ""
    return Self(path: "/api/v1\(scope)/pods", label: label)
  }

  /// Selects the metadata of the Pods that have neither succeeded nor failed.
  package static func unfinishedPods(namespace: String? = nil, label: String) -> Self {
    var selector = pods(namespace: namespace, label: label)
    selector.fields = "status.phase!=Succeeded,status.phase!=Failed"
    selector.isMetadataOnly = true
    return selector
  }

  /// Selects Jobs in all namespaces.
  package static func jobs(label: String) -> Self {
    Self(path: BuiltInKind.job.all.path, label: label)
  }

  /// Selects the metadata of ValidatingAdmissionPolicies.
  package static func admissionPolicies(label: String) -> Self {
    Self(
      path: "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies", label: label,
      isMetadataOnly: true)
  }

  /// Selects all PriorityClasses.
  package static let priorityClasses = Self(
    path: "/apis/scheduling.k8s.io/v1/priorityclasses", label: "")

  /// Selects all objects of a resource in the core API group, such as `nodes`.
  package static func all(_ resource: String) -> Self {
    Self(path: "/api/v1/\(resource)", label: "")
  }

  /// The plural of the objects' kind, in lower case.
  var resource: Substring { path.split(separator: "/").last ?? "" }

  /// The `Accept` header of a list or watch request.
  func mediaType(isList: Bool) -> String {
    isMetadataOnly ? Self.metadataType(isList: isList) : "application/json"
  }

  /// Asks for only the metadata, which saves the API server from encoding a large object.
  static func metadataType(isList: Bool) -> String {
    let kind = isList ? "PartialObjectMetadataList" : "PartialObjectMetadata"
    return "application/json;as=\(kind);g=meta.k8s.io;v=v1,application/json"
  }

  /// Returns the path and query of a list or watch request.
  func target(_ parameters: [(String, String)] = []) -> String {
    let all =
      parameters + [("labelSelector", label)] + (fields.map { [("fieldSelector", $0)] } ?? [])
    let query = all.map { "\($0)=\(PercentEncoding.encode($1))" }.joined(separator: "&")
    return "\(path)?\(query)"
  }
}
