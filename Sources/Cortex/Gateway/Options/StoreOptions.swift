package import ArgumentParser
import Redis
import ResumableStreams
import ServiceKit

/// Where replicas keep what they share.
package struct StoreOptions: ParsableArguments {
  @Option(help: "A Redis server for limits, streams and the breaker (default: in memory).")
  package var redisHost: String?

  @Option(help: "Its port (default: 6379).")
  package var redisPort: String?

  @Option(
    help: "A file with its password; REDIS_PASSWORD holds the password itself.", completion: .file()
  )
  package var redisPasswordFile: String?

  @Option(help: "How long a stream waits for its client to come back (default: 300).")
  package var sseBufferTTLSeconds: String?

  @Option(help: "What all streams that are kept may take, in bytes (default: 67108864).")
  package var sseBufferMaxBytes: String?

  @Option(help: "The most streams that go on without their clients (default: 1024).")
  package var maxUnattendedStreams: String?

  @Option(help: "The most of them of one user (default: 64).")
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
    // Requests do without Redis rather than wait for it, one after the other. Below the time-outs of
    // who asks, so that nobody waits twice.
    redis.silenceLimit = .milliseconds(400)
    redis.reconnectDelays = .milliseconds(50) ... .seconds(1)
    configuration.redis = redis
  }
}
