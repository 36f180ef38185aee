/// The upstream and the API key at which a file, a stored response or encrypted reasoning was made.
package struct Placement: Sendable, Equatable {
  package let upstream: String
  /// The file or variable that holds the key. Other keys are tried after it, because they can share its project.
  package let key: String
  /// Whether no other upstream can serve the request. Otherwise this one is only tried first.
  package var isRequired = false

  package init(upstream: String, key: String) {
    self.upstream = upstream
    self.key = key
  }
}
