package import Coordination
package import Core
import EtcdClient
package import Logging
package import NIOCore
import Redis

/// The resolved configuration of the store (Redis, etcd or Kubernetes Leases) that holds each
/// semaphore's queue of free permits.
package struct QueueConfiguration: Sendable {
  package enum Mode: String, CaseIterable, Sendable {
    case redis
    case etcd
    case kubernetes
    case memory
  }

  package let mode: Mode
  let address: RedisAddress
  /// How long a permit lasts without a heartbeat.
  package let staleAfter: Duration
  let store: StoreConfiguration

  /// Creates the store. It serves requests only while its `run()` is running.
  ///
  /// - Parameter isReclaiming: Whether the Redis store frees permits with a stale heartbeat. Pass
  ///   `false` for one-shot commands, whose stale threshold may differ from the sidecars'. etcd
  ///   and Leases always use each holder's own threshold.
  package func makeStore(
    clientName: String, isReclaiming: Bool = true, eventLoopGroup: any EventLoopGroup,
    time: any TimeSource = SystemTime(), logger: Logger
  ) -> any SemaphoreStore {
    switch mode {
    case .memory: return MemorySemaphoreStore(staleAfter: staleAfter, time: time)
    case .kubernetes:
      return store.requiredLeases.makeSemaphoreStore(
        staleAfter: staleAfter, eventLoopGroup: eventLoopGroup, time: time, logger: logger)
    case .etcd:
      var configuration = EtcdSemaphoreStore.Configuration()
      configuration.keyPrefix = store.keyPrefix
      configuration.staleAfter = staleAfter
      return EtcdSemaphoreStore(
        client: .withMetrics(
          configuration: store.etcd.configuration, eventLoopGroup: eventLoopGroup, logger: logger),
        configuration: configuration, time: time, logger: logger)
    case .redis:
      let clients = eventLoopGroup.makeIterator().map { eventLoop in
        RedisSemaphoreStore.EventLoopClient(
          eventLoop: eventLoop,
          client: store.redis.client(
            of: address, name: clientName, on: eventLoop, logger: logger))
      }
      var configuration = RedisSemaphoreStore.Configuration()
      configuration.staleAfter = staleAfter
      configuration.isReclaiming = isReclaiming
      configuration.keyPrefix = store.keyPrefix
      configuration.commandTimeout = store.redis.timeout
      return RedisSemaphoreStore(
        clients: Array(clients), configuration: configuration, time: time, logger: logger)
    }
  }

  /// The settings that a sidecar needs to reach the same store.
  package var sidecarAccess: SidecarStoreAccess {
    var access =
      switch mode {
      case .redis: store.redis.sidecarAccess("--queue-redis-address", [address])
      // If the locks are in etcd too, their arguments already name the cluster.
      case .etcd: store.mode == .etcd ? SidecarStoreAccess() : store.etcd.sidecarAccess
      case .kubernetes, .memory: SidecarStoreAccess()
      }
    access.arguments = ["--queue-mode", mode.rawValue] + access.arguments
    // If the locks are in Redis too, their arguments already include the timeout.
    if mode == .redis, store.mode != .redlock { access.arguments += store.redis.timeoutArguments }
    return access
  }

  /// Logs warnings about settings that will not work, except those that the lock store reports.
  package func warn(_ logger: Logger) {
    switch mode {
    case .redis: store.redis.warn(of: [address], logger)
    case .etcd: if store.mode != .etcd { store.etcd.warn(logger) }
    case .kubernetes: break
    case .memory:
      logger.warning("permits are stored in this process only: sidecars do not share them")
    }
  }
}
