import Redis

/// Which of the real servers a connection goes to.
enum UpstreamRole: Int, Hashable, Sendable, CaseIterable {
  case primary, reader

  /// For labels and messages.
  var name: String { self == .primary ? "primary" : "replica" }
}

/// Whose connection it is: clients of different users never share one.
enum ClientIdentity: Hashable, Sendable {
  /// As the proxy is configured to log in, if at all.
  case proxy
  /// As a client logged in. Secret.
  case client(RedisCredentials)
}

/// What clients have to have in common to share connections.
struct UpstreamKey: Hashable, Sendable {
  var role: UpstreamRole
  var identity = ClientIdentity.proxy
  var version = RESPVersion.two
  var database = 0

  func with(_ role: UpstreamRole) -> UpstreamKey {
    UpstreamKey(role: role, identity: identity, version: version, database: database)
  }
}
