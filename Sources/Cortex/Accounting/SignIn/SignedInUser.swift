/// A person whom a token or a trusted proxy has identified.
package struct SignedInUser: Sendable {
  let name: String
  /// The name as the token or the proxy has spelled it.
  let spelling: String
  /// The groups that their token names, sorted. Nil if no claim or header for teams is configured.
  let teams: [String]?
  /// The Unix time in seconds at which their token was issued, if it says so.
  let issuedAt: Int?

  package init(name: String, teams: [String]?, issuedAt: Int? = nil) {
    self.name = UserName.normalized(name)
    spelling = name
    self.teams = teams?.sorted()
    self.issuedAt = issuedAt
  }
}
