/// How one server of a store is, for people.
package struct StoreMember: Sendable, Hashable {
  package let name: String
  /// Nil: it answers.
  package let fault: String?

  package init(name: String, fault: String?) {
    self.name = name
    self.fault = fault
  }
}
