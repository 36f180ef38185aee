package import Coordination
import Core
import EtcdClient
import Kubernetes
package import Logging
package import NIOCore
import Redis
package import ServiceKit

/// Creates the stores that options select. A store serves requests only while its `run()` is
/// running.
package struct StoreFactory: Sendable {
  /// The help texts of the metrics that every store records.
  package static let metricHelp = [
    "lock_store_errors_total": "Failed commands, by store server.",
    "lock_store_duration_seconds": "Command latency, by store server.",
  ]
  /// The most store operations that a webhook runs at once for admissions and sidecars. Half of
  /// them are enough for a few hundred renewals of Leases per second, at 100 ms for each.
  package static let maximumTenantOperations = 64
  /// Leaves connections for the webhook's own work, such as the watch and the controller.
  private static let maximumLeaseConnections = maximumTenantOperations + 32

  private let clientName: String
  private let cluster: ClusterAccess
  private let isOneShot: Bool
  private let eventLoopGroup: any EventLoopGroup
  private let logger: Logger
  private let time = EventLoopTime()

  /// Creates a factory.
  ///
  /// - Parameters:
  ///   - clientName: The name of this process's connections in Redis.
  ///   - cluster: The way to the Leases. A sidecar has none, and uses the webhook's store API.
  ///   - isOneShot: Whether the process is a command such as `status`. It then reclaims no stale
  ///     permits in Redis, because its stale threshold may differ from the sidecars'.
  ///   - eventLoopGroup: Runs the connections. Redis gets one for each server and event loop.
  ///   - logger: Receives the stores' logs.
  package init(
    clientName: String, cluster: ClusterAccess? = nil, isOneShot: Bool = false,
    eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    self.clientName = clientName
    self.cluster = cluster ?? ClusterAccess(namespace: "")
    self.isOneShot = isOneShot
    self.eventLoopGroup = eventLoopGroup
    self.logger = logger
  }

  /// Creates the store of locks.
  ///
  /// - Parameters:
  ///   - options: Selects the store.
  ///   - followsFailovers: Whether a Redis server may be used that was promoted, or has just lost its data.
  ///     It can grant a lock twice.
  /// - Throws: If the options select Leases, but there is no access to the API server.
  package func makeLockStore(
    _ options: StoreOptions, followsFailovers: Bool = false
  ) throws(UsageError) -> any LockStore {
    switch options.mode {
    case .memory: return MemoryLockStore(time: time)
    case .kubernetes:
      return LeaseLockStore(
        client: try leaseClient(), configuration: leaseConfiguration(options), time: time,
        logger: logger)
    case .etcd:
      let client = EtcdClient.withMetrics(
        configuration: options.etcd.configuration, eventLoopGroup: eventLoopGroup, logger: logger)
      return EtcdLockStore(
        client: client, keyPrefix: options.keyPrefix ?? "", time: time, logger: logger)
    case .redlock:
      let clients = eventLoopGroup.makeIterator().map { eventLoop in
        (
          eventLoop,
          options.redis.addresses.map {
            redisClient(of: $0, options.redis, followsFailovers: followsFailovers, on: eventLoop)
          }
        )
      }
      var configuration = RedlockStore.Configuration()
      configuration.keyPrefix = options.keyPrefix ?? ""
      configuration.nodeTimeout = options.redis.timeout
      configuration.pausesAfterRestart = !followsFailovers
      return RedlockStore(
        clients: clients, configuration: configuration, time: time, logger: logger)
    }
  }

  /// Creates the store of permits.
  ///
  /// - Throws: If the options select Leases, but there is no access to the API server.
  package func makePermitStore(_ queue: QueueOptions) throws(UsageError) -> any SemaphoreStore {
    let options = queue.locks
    switch options.mode {
    case .memory: return MemorySemaphoreStore(staleAfter: queue.staleAfter, time: time)
    case .kubernetes:
      return LeaseSemaphoreStore(
        client: try leaseClient(), configuration: leaseConfiguration(options),
        staleAfter: queue.staleAfter, time: time, logger: logger)
    case .redlock, .etcd:
      let clients = eventLoopGroup.makeIterator().map { eventLoop in
        (
          eventLoop,
          redisClient(of: queue.address, options.redis, followsFailovers: true, on: eventLoop)
        )
      }
      var configuration = RedisSemaphoreStore.Configuration()
      configuration.staleAfter = queue.staleAfter
      configuration.isReclaiming = !isOneShot
      configuration.keyPrefix = options.keyPrefix ?? ""
      configuration.commandTimeout = options.redis.timeout
      return RedisSemaphoreStore(
        clients: clients, configuration: configuration, time: time, logger: logger)
    }
  }

  /// Creates a semaphore over `permits`, with a lock store if its queue needs one.
  ///
  /// - Parameters:
  ///   - permits: The store that `queue` selects.
  ///   - queue: Selects the lock store.
  ///   - name: The owner that others see while this process holds a queue's lock.
  /// - Returns: A semaphore whose `run()` runs both stores.
  /// - Throws: If `queue` selects Leases for its lock, but there is no access to the API server.
  package func makeSemaphore(
    over permits: any PermitHolderStore, _ queue: QueueOptions, name: String
  ) throws(UsageError) -> Semaphore {
    // No permit depends on this lock, because each change of a queue is atomic.
    let locks = queue.usesRedis ? try makeLockStore(queue.locks, followsFailovers: true) : nil
    return Semaphore(store: permits, locks: locks, name: name, time: time)
  }

  private func leaseClient() throws(UsageError) -> KubernetesClient {
    guard
      let client = cluster.makeClient(
        maximumConnections: Self.maximumLeaseConnections, eventLoopGroup: eventLoopGroup)
    else { throw cluster.missingAccess(for: "lock-mode", value: "kubernetes") }
    return client
  }

  private func leaseConfiguration(_ options: StoreOptions) -> LeaseStoreConfiguration {
    var configuration = LeaseStoreConfiguration(namespace: cluster.namespace)
    configuration.keyPrefix = options.keyPrefix ?? ""
    configuration.isOneShot = isOneShot
    return configuration
  }

  private func redisClient(
    of address: RedisAddress, _ options: RedisOptions, followsFailovers: Bool,
    on eventLoop: any EventLoop
  ) -> RedisClient {
    var configuration = options.configuration(of: address, clientName: clientName)
    configuration.requirement = .originalPrimary()
    if followsFailovers { configuration.followFailovers(commandTimeout: options.timeout) }
    return RedisClient(configuration: configuration, eventLoopGroup: eventLoop, logger: logger)
  }
}
