import Redis

/// Whether a connection goes to the primary or to a server for reads.
enum UpstreamRole: Int, Hashable, Sendable, CaseIterable {
  case primary, reader

  /// The name in metric labels and logs.
  var name: String { self == .primary ? "primary" : "replica" }
}

/// The user that a connection logs in as. Clients of different users never share a connection.
enum ClientIdentity: Hashable, Sendable {
  /// The proxy's configured credentials, if it has any.
  case proxy
  /// The credentials that a client sent.
  case client(RedisCredentials)
}

/// The settings that clients must have in common to use the same connection pool.
struct UpstreamKey: Hashable, Sendable {
  var role: UpstreamRole
  var identity = ClientIdentity.proxy
  var version = RESPVersion.two
  var database = 0
  /// The user that selects the database before the login, if `identity` may not.
  var selectedBy: ClientIdentity?

  func with(_ role: UpstreamRole) -> UpstreamKey {
    var key = self
    key.role = role
    return key
  }
}
