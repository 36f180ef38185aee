package import Redis

/// How to reach the sentinels that know the primary and its replicas.
package struct SentinelConfiguration: Sendable {
  package var addresses: [RedisAddress]
  /// The name under which the sentinels monitor the primary.
  package var masterName: String
  package var credentials: RedisCredentials?
  package var credentialFiles = CredentialFiles()
  /// Applies to the addresses that use TLS.
  package var tls = RedisTLS()
}
