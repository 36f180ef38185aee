package import ArgumentParser
package import Logging
import PodContract
import Redis
import ServiceKit

/// The options for the two stores of semaphores: one for each queue of free permits, and one for
/// locks. Both use the same key prefix.
///
/// The queues are in Redis if the locks are in Redis or etcd. Otherwise they are in the same kind
/// of store as the locks.
package struct QueueOptions: ParsableArguments, Sendable {
  @Option(
    "queue-redis-address", .redisAddresses,
    help: """
      The Redis server that stores the permits with --lock-mode redlock or etcd: host:port, \
      redis://host:port/database, or a rediss:// URL for TLS. With etcd, it must be set.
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
    if locks.mode == .redlock { StoreOptions.requireInCluster("queue-redis-address") }
    if locks.mode == .etcd, !OptionContext.isSet("queue-redis-address") {
      OptionContext.reject(
        "queue-redis-address", value: nil,
        allowed: "host:port of a Redis server for the permits, because --lock-mode etcd stores "
          + "only locks: set this option or QUEUE_REDIS_ADDRESS")
    }
    if addresses.count != 1 {
      OptionContext.reject("queue-redis-address", value: addresses.text, allowed: "one server")
    }
  }

  var address: RedisAddress { addresses[0] }

  /// Whether the queues are in Redis, where a lock in the lock store guards changes to them.
  package var usesRedis: Bool { locks.mode == .redlock || locks.mode == .etcd }

  /// The settings that a sidecar needs to reach the same stores.
  package var sidecarAccess: SidecarStoreAccess {
    var access = locks.sidecarAccess
    if usesRedis { locks.redis.add([address], as: "--queue-redis-address", to: &access) }
    return access
  }

  /// Logs warnings about settings of either store that will not work.
  package func warn(_ logger: Logger) {
    locks.warn(logger)
    switch locks.mode {
    case .redlock, .etcd: locks.redis.warn(of: [address], logger)
    case .kubernetes: break
    case .memory:
      logger.warning("permits are stored in this process only: sidecars do not share them")
    }
  }
}
