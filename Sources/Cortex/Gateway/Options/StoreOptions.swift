package import ArgumentParser
import Redis
import ResumableStreams
import ServiceKit

/// Flags for Redis, and for the buffer that lets a client resume a streamed response.
package struct StoreOptions: ParsableArguments {
  @Option(
    help: """
      The Redis host through which replicas share budgets, spend, streams and the circuit \
      breaker. Without it, each replica keeps them in memory.
      """)
  package var redisHost: String?

  @Option(help: "The Redis port (default: 6379).")
  package var redisPort: String?

  @Option(
    help: "A file with the Redis password. Alternatively, set REDIS_PASSWORD.", completion: .file()
  )
  package var redisPasswordFile: String?

  @Option(
    help: """
      Seconds for which a stream continues without a client. A finished stream can be resumed \
      for the same time (default: 300).
      """)
  package var sseBufferTTLSeconds: String?

  @Option(help: "The maximum total size of buffered streams, in bytes (default: 67108864).")
  package var sseBufferMaxBytes: String?

  @Option(help: "The maximum number of streams that continue without a client (default: 1024).")
  package var maxUnattendedStreams: String?

  @Option(
    help: """
      The maximum number of one user's streams that continue without a client (default: 64).
      """)
  package var maxUnattendedStreamsPerUser: String?

  package init() {}

  func resolve(_ reader: inout OptionReader, _ configuration: inout GatewayConfiguration) {
    configuration.buffer.timeToLive = .seconds(
      reader.integer(
        "sse-buffer-ttl-seconds", flag: sseBufferTTLSeconds, default: 300, in: 1...86_400))
    configuration.buffer.totalBytes = reader.integer(
      "sse-buffer-max-bytes", flag: sseBufferMaxBytes, default: configuration.buffer.totalBytes,
      in: 1 << 20...1 << 40)
    configuration.unattended.total = reader.integer(
      "max-unattended-streams", flag: maxUnattendedStreams,
      default: configuration.unattended.total, in: 0...1_000_000)
    configuration.unattended.perUser = reader.integer(
      "max-unattended-streams-per-user", flag: maxUnattendedStreamsPerUser,
      default: configuration.unattended.perUser, in: 0...1_000_000)
    let host = reader.value(
      "redis-host", flag: redisHost, allowed: "a host name or an IP address"
    ) { $0.isEmpty || $0.contains(where: { "/@ ".contains($0) }) ? nil : $0 }
    let port = reader.integer("redis-port", flag: redisPort, default: 6379, in: 1...65535)
    let password = reader.secret("redis-password", file: redisPasswordFile)
    guard let host else { return }
    var redis = RedisConfiguration(
      address: RedisAddress(host: host, port: port),
      credentials: password.map { RedisCredentials(password: $0.reveal) })
    redis.clientName = "cortex-api"
    // Fail fast instead of making each request wait for an unresponsive server. The limit is below
    // the token store's timeout, so that a request does not wait twice.
    redis.unresponsiveTimeout = .milliseconds(400)
    redis.reconnectDelays = .milliseconds(50) ... .seconds(1)
    configuration.redis = redis
  }
}
