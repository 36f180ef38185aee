/// A person whom a token or a trusted proxy has identified.
package struct SignedInUser: Sendable {
  /// Stands among the teams for a value that names none. No team can have it as its name.
  static let invalidTeam = "\u{1}"

  let name: String
  /// The teams that their token names, in alphabetical order. Nil if no claim or header for teams is configured.
  let teams: [String]?
  /// The Unix time in seconds at which their token was issued, if it says so.
  let issuedAt: Int?

  package init(name: String, teams: [String]?, issuedAt: Int? = nil) {
    self.name = UserName.normalized(name)
    self.teams = teams?.sorted()
    self.issuedAt = issuedAt
  }
}
