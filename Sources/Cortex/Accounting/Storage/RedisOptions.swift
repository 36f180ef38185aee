import ArgumentParser
package import Redis
import ServiceKit

/// The options for the Redis server that replicas share.
package struct RedisOptions: ParsableArguments, Sendable {
  @Option(
    "redis-address",
    OptionFormat<RedisAddress>(
      allowed: "host:port or a redis:// or rediss:// URL", isSensitive: true
    ) {
      try RedisAddress(parsing: $0)
    },
    help: """
      The Redis server through which replicas share budgets, spend, personal keys and the agent's state: \
      host:port, or a URL such as rediss://user@host:port/database?password-file=PATH&ca-file=PATH. \
      Without it, they are kept in --state-file.
      """)
  private var address: RedisAddress?

  @Option(
    secret: "redis-password",
    help: "A file with the Redis password. Alternatively, set REDIS_PASSWORD.")
  private var password: Secret?

  package init() {}

  /// `nil` without Redis.
  package var configuration: RedisConfiguration? {
    guard let address else { return nil }
    var redis = RedisConfiguration(
      address: address, credentials: password.map { RedisCredentials(password: $0.reveal) })
    redis.clientName = "cortex-api"
    // Fail fast instead of making each request wait for an unresponsive server. The limit is below
    // the token store's timeout, so that a request does not wait twice.
    redis.unresponsiveTimeout = .milliseconds(400)
    redis.followFailovers()
    return redis
  }
}
