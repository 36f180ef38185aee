/// A person whom a token or a trusted proxy has identified.
package struct SignedInUser: Sendable, Equatable {
  let name: String
  /// The teams that their token names, in alphabetical order. Nil if no claim or header for teams is configured.
  let teams: [String]?

  package init(name: String, teams: [String]?) {
    self.name = name
    self.teams = teams?.sorted()
  }
}
