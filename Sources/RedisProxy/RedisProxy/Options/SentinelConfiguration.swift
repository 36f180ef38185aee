import Redis

/// How to reach the sentinels that know the primary and its replicas.
struct SentinelConfiguration: Sendable {
  var addresses: [RedisAddress]
  /// The name under which the sentinels monitor the primary.
  var masterName: String
  var credentials: RedisCredentials?
  var credentialFiles = CredentialFiles()
  /// Applies to the addresses that use TLS.
  var tls = RedisTLS()
}
