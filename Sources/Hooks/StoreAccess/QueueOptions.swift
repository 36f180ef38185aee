package import ArgumentParser
package import Logging
import PodContract
import Redis
import ServiceKit

/// The options for the two stores of semaphores: one for each queue of free permits, and one for
/// locks. Both use the same credentials and key prefix.
package struct QueueOptions: ParsableArguments, Sendable {
  enum Mode: String, CaseIterable, Sendable {
    case redis
    case etcd
    case kubernetes
    case memory
  }

  @Option(
    "queue-mode", .choice,
    help: """
      The permit store: redis, etcd, kubernetes for Leases, or memory for tests. --lock-mode \
      kubernetes implies kubernetes (default: redis).
      """)
  private var explicitMode: Mode?

  @Option(
    "queue-redis-address", .redisAddresses,
    help: """
      The Redis server that stores the permits: host:port, redis://host:port/database, or a \
      rediss:// URL for TLS.
      """)
  private var addresses = [RedisAddress(host: "127.0.0.1")]

  @Option(
    "stale-threshold-seconds", .seconds(in: 1...86_400),
    help: """
      Seconds without a heartbeat until a permit is reclaimed. Must be more than twice the \
      heartbeat interval.
      """)
  package var staleAfter = Duration.seconds(PermitTerms().staleThresholdSeconds)

  @OptionGroup package var locks: StoreOptions

  package init() {}

  package func validate() {
    if (mode == .kubernetes) != locks.usesLeases {
      OptionContext.reject(
        "queue-mode", value: mode.rawValue,
        allowed: locks.usesLeases
          ? "kubernetes, because --lock-mode is kubernetes"
          : "kubernetes only together with --lock-mode kubernetes")
    }
    if mode == .redis { StoreOptions.requireInCluster("queue-redis-address") }
    if addresses.count != 1 {
      OptionContext.reject("queue-redis-address", value: addresses.text, allowed: "one server")
    }
  }

  var mode: Mode { explicitMode ?? (locks.usesLeases ? .kubernetes : .redis) }
  var address: RedisAddress { addresses[0] }

  /// Whether a lock in the lock store has to guard changes to a queue.
  package var needsLock: Bool { mode == .redis }

  /// The settings that a sidecar needs to reach the same stores.
  package var sidecarAccess: SidecarStoreAccess {
    var access = locks.sidecarAccess
    access.arguments += ["--queue-mode", mode.rawValue]
    if mode == .redis { locks.redis.add([address], as: "--queue-redis-address", to: &access) }
    if mode == .etcd, locks.mode != .etcd { locks.etcd.add(to: &access) }
    return access
  }

  /// Logs warnings about settings of either store that will not work.
  package func warn(_ logger: Logger) {
    locks.warn(logger)
    switch mode {
    case .redis: locks.redis.warn(of: [address], logger)
    case .etcd: if locks.mode != .etcd { locks.etcd.warn(logger) }
    case .kubernetes: break
    case .memory:
      logger.warning("permits are stored in this process only: sidecars do not share them")
    }
  }
}
