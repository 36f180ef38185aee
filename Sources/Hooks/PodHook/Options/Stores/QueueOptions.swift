package import ArgumentParser
import Redis
package import ServiceKit

/// The options for the store that holds each semaphore's queue of free permits.
package struct QueueOptions: ParsableArguments {
  @Option(
    help: """
      The permit store: redis, etcd, kubernetes for Leases, or memory for tests. --lock-mode \
      kubernetes implies kubernetes (default: redis).
      """,
    completion: .choices(of: QueueConfiguration.Mode.self))
  package var queueMode: String?

  @Option(
    help: """
      The Redis server that stores the permits: host:port, redis://host:port/database, or a \
      rediss:// URL for TLS (default: 127.0.0.1:6379).
      """)
  package var queueRedisAddress: String?

  @Option(
    help: """
      Seconds without a heartbeat until a permit is reclaimed. Must be more than twice the \
      heartbeat interval (default: 120).
      """)
  package var staleThresholdSeconds: String?

  package init() {}

  /// - Parameter store: The lock store's configuration, whose credentials and key prefix also
  ///   apply.
  package func resolve(
    _ reader: inout OptionReader, store: StoreConfiguration
  ) -> QueueConfiguration {
    let mode: QueueConfiguration.Mode = reader.choice(
      "queue-mode", flag: queueMode, default: store.usesLeases ? .kubernetes : .redis)
    if (mode == .kubernetes) != store.usesLeases {
      reader.reject(
        "queue-mode", value: mode.rawValue,
        allowed: store.usesLeases
          ? "kubernetes, because --lock-mode is kubernetes"
          : "kubernetes only together with --lock-mode kubernetes")
    }
    let addresses = reader.redisAddresses(
      "queue-redis-address", flag: queueRedisAddress, default: [RedisAddress(host: "127.0.0.1")])
    if mode == .redis { reader.requireInCluster("queue-redis-address", flag: queueRedisAddress) }
    if addresses.count != 1 {
      reader.reject(
        "queue-redis-address", value: RedisSettings.text(addresses), allowed: "one server")
    }
    let staleAfter = reader.integer(
      "stale-threshold-seconds", flag: staleThresholdSeconds, default: 120, in: 1...86_400)
    return QueueConfiguration(
      mode: mode, address: addresses[0], staleAfter: .seconds(staleAfter), store: store)
  }
}

/// The heartbeat interval option, which the webhook passes on to its sidecars.
package struct HeartbeatOptions: ParsableArguments {
  @Option(help: "Seconds between a sidecar's heartbeats, from 1 to 3600 (default: 30).")
  package var heartbeatIntervalSeconds: String?

  package init() {}

  /// Returns the interval. The stale threshold of `queue` must allow for one lost heartbeat.
  package func resolve(
    _ reader: inout OptionReader, queue: QueueConfiguration
  ) -> Duration {
    let seconds = reader.integer(
      "heartbeat-interval-seconds", flag: heartbeatIntervalSeconds, default: 30, in: 1...3600)
    let staleAfter = queue.staleAfter.components.seconds
    if staleAfter <= 2 * Int64(seconds) {
      reader.reject(
        "stale-threshold-seconds", value: String(staleAfter),
        allowed: "more than twice --heartbeat-interval-seconds, which is \(seconds)")
    }
    return .seconds(seconds)
  }
}
