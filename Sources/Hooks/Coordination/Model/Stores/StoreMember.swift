/// The health of one member of a store (such as a Redis server), for diagnostics.
package struct StoreMember: Sendable, Hashable {
  /// The server's address.
  package let name: String
  /// Nil if the server is healthy.
  package let failure: String?

  package init(name: String, failure: String?) {
    self.name = name
    self.failure = failure
  }
}
