/// The address, timeouts and limits of a ``RedisClient``.
package struct RedisConfiguration: Sendable {
  package var address: RedisAddress
  /// Used if the address has no credentials.
  package var credentials: RedisCredentials?
  /// Enables TLS. If it is nil, a `rediss://` address uses TLS with the system's CAs.
  package var tls: RedisTLS?
  /// Which servers the client accepts.
  package var requirement = ServerRequirement.none
  /// Shown by `CLIENT LIST`. Characters other than printable ASCII without spaces are left out.
  package var clientName = "hippocampus"
  /// Covers DNS, TCP, TLS and the handshake together.
  package var connectTimeout: Duration = .seconds(1)
  /// The first and the longest delay between connection attempts. Jitter shortens each by up to
  /// half.
  package var reconnectDelays: ClosedRange<Duration> = .milliseconds(50) ... .seconds(1)
  /// The connection is replaced when its oldest command has waited this long for a reply.
  package var stallTimeout: Duration = .seconds(10)
  /// New commands fail immediately while the oldest command has waited this long for a reply. This
  /// suits callers that would rather fail open than wait. If it is nil, commands wait.
  package var unresponsiveTimeout: Duration?
  /// The limit on commands without a reply, sent or not.
  package var maximumPendingCommands = 4096
  /// The limit on the total size of those commands.
  package var maximumPendingBytes = 16 << 20
  /// A reply that exceeds these limits closes the connection.
  package var replyLimits: RESPLimits = .client

  package init(
    address: RedisAddress, credentials: RedisCredentials? = nil, tls: RedisTLS? = nil
  ) {
    self.address = address
    self.credentials = credentials
    self.tls = tls
  }

  /// Makes the client find the new primary behind its address within five seconds of a failover,
  /// even if the old one is frozen.
  ///
  /// - Parameter commandTimeout: The longest that a healthy server takes to reply.
  package mutating func followFailovers(commandTimeout: Duration = .zero) {
    requirement = .primary
    stallTimeout = max(.seconds(2), commandTimeout)
  }
}
