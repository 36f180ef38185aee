import Core

/// Selects the objects of one collection by label.
protocol ObjectSelector: Sendable {
  /// The percent-encoded path of the collection.
  var path: String { get }
  /// A label selector, such as `name=value`.
  var label: String { get }
}

extension ObjectSelector {
  /// Returns the path and query of a list or watch request.
  func target(_ parameters: (name: String, value: String)...) -> String {
    let all = parameters + [("labelSelector", label)]
    let query = all.map { "\($0)=\(PercentEncoding.encode($1))" }.joined(separator: "&")
    return "\(path)?\(query)"
  }
}
