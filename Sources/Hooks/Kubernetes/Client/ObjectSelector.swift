import Core

/// Selects the objects of one collection by label.
package struct ObjectSelector: Sendable {
  /// The percent-encoded path of the collection.
  let path: String
  /// A label selector, such as `name=value`.
  let label: String
  /// A field selector.
  var fields: String?
  /// Whether a list leaves out everything but the objects' metadata.
  var isMetadataOnly = false

  /// Selects Pods in one namespace, or in all if `namespace` is nil.
  package static func pods(namespace: String? = nil, label: String) -> Self {
    let scope = namespace.map { "/namespaces/\(PercentEncoding.encode($0))" } ?? ""
    return Self(path: "/api/v1\(scope)/pods", label: label)
  }

  /// Selects the Pods that have neither succeeded nor failed.
  package static func unfinishedPods(
    namespace: String?, label: String, isMetadataOnly: Bool = false
  ) -> Self {
    var selector = pods(namespace: namespace, label: label)
    selector.fields = "status.phase!=Succeeded,status.phase!=Failed"
    selector.isMetadataOnly = isMetadataOnly
    return selector
  }

  /// Selects Jobs in all namespaces.
  package static func jobs(label: String) -> Self {
    Self(path: BuiltInKind.job.all.path, label: label)
  }

  /// Selects all PriorityClasses.
  package static let priorityClasses = Self(
    path: "/apis/scheduling.k8s.io/v1/priorityclasses", label: "")

  /// Returns the path and query of a list or watch request.
  func target(_ parameters: (name: String, value: String)...) -> String {
    let all =
      parameters + [("labelSelector", label)] + (fields.map { [("fieldSelector", $0)] } ?? [])
    let query = all.map { "\($0)=\(PercentEncoding.encode($1))" }.joined(separator: "&")
    return "\(path)?\(query)"
  }
}
