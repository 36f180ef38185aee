package import Redis

/// Whether a connection goes to the primary or to a server for reads.
package enum UpstreamRole: Int, Hashable, Sendable, CaseIterable {
  case primary, reader

  /// The name in metric labels and logs.
  package var name: String { self == .primary ? "primary" : "replica" }
}

/// The user that a connection logs in as. Clients of different users never share a connection.
package enum ClientIdentity: Hashable, Sendable {
  /// The proxy's configured credentials, if it has any.
  case proxy
  /// The credentials that a client sent.
  case client(RedisCredentials)

  package func userName(in options: UpstreamOptions) -> String {
    if case .client(let credentials) = self { return credentials.username ?? "default" }
    return options.security.credentials?.username ?? "default"
  }
}

/// The settings that clients must have in common to use the same connection pool.
package struct UpstreamKey: Hashable, Sendable {
  package var role: UpstreamRole
  package var identity: ClientIdentity
  package var version = RESPVersion.two
  package var database = 0
  /// The user that selects the database before the login, if `identity` may not.
  package var selectedBy: ClientIdentity?

  package init(role: UpstreamRole, identity: ClientIdentity = .proxy) {
    self.role = role
    self.identity = identity
  }

  package func with(_ role: UpstreamRole) -> UpstreamKey {
    var key = self
    key.role = role
    return key
  }
}
