import ArgumentParser
import Redis
import ResumableStreams
import ServiceKit
import Streaming

/// The options for Redis, and for the buffer that lets a client resume a streamed response.
struct StoreOptions: ParsableArguments {
  @Option(
    "redis-address",
    OptionFormat<RedisAddress>(
      allowed: "host:port or a redis:// or rediss:// URL", isSensitive: true
    ) {
      try RedisAddress(parsing: $0)
    },
    help: """
      The Redis server through which replicas share budgets, spend and streams: host:port, or a \
      URL such as rediss://user@host:port/database?password-file=PATH&ca-file=PATH. Without it, \
      each replica keeps them in memory.
      """)
  private var address: RedisAddress?

  @Option(
    secret: "redis-password",
    help: "A file with the Redis password. Alternatively, set REDIS_PASSWORD.")
  private var password: Secret?

  @Flag(
    "resume-by-default", help: "Make streams resumable unless they send Cortex-Resumable: false.")
  var resumesByDefault = false

  @Option(
    "sse-buffer-ttl-seconds", .seconds(in: 1...86_400),
    help: """
      Seconds for which a stream continues without a client. A finished stream can be resumed \
      for the same time.
      """)
  private var timeToLive = BufferLimits().timeToLive

  @Option(
    "sse-buffer-max-bytes", .bytes(in: (1 << 20)...(1 << 40)),
    help: "The maximum total size of buffered streams.")
  private var totalBytes = BufferLimits().totalBytes

  @Option(
    "max-unattended-streams", .integer(in: 0...1_000_000),
    help: "The maximum number of streams that continue without a client.")
  private var unattendedTotal = UnattendedStreams.Limits().total

  @Option(
    "max-unattended-streams-per-user", .integer(in: 0...1_000_000),
    help: "The maximum number of one user's streams that continue without a client.")
  private var unattendedPerUser = UnattendedStreams.Limits().perUser

  var buffer: BufferLimits {
    var limits = BufferLimits()
    limits.timeToLive = timeToLive
    limits.totalBytes = totalBytes
    return limits
  }

  var unattended: UnattendedStreams.Limits {
    UnattendedStreams.Limits(total: unattendedTotal, perUser: unattendedPerUser)
  }

  /// `nil` keeps all state in memory.
  var redis: RedisConfiguration? {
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
