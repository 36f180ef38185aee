package import Coordination
package import Core
import EtcdClient
package import Logging
package import NIOCore
import Redis
import ServiceKit

/// The resolved configuration of the lock store: Redis with the Redlock algorithm, etcd, or
/// Kubernetes Leases.
package struct StoreConfiguration: Sendable {
  package enum Mode: String, CaseIterable, Sendable {
    case redlock
    case etcd
    case kubernetes
    case memory
  }

  package let mode: Mode
  package let keyPrefix: String
  let redis: RedisSettings
  let etcd: EtcdSettings
  /// Set if the mode is `kubernetes` and the options are valid.
  var leases: LeaseAccess?

  /// Whether locks and permits are stored in Kubernetes Leases.
  package var usesLeases: Bool { mode == .kubernetes }

  var requiredLeases: LeaseAccess {
    guard let leases else { preconditionFailure("a store was created from invalid options") }
    return leases
  }

  /// Creates the store. It serves requests only while its `run()` is running.
  package func makeStore(
    clientName: String, eventLoopGroup: any EventLoopGroup, time: any TimeSource = SystemTime(),
    logger: Logger
  ) -> any LockStore {
    switch mode {
    case .memory: return MemoryLockStore(time: time)
    case .kubernetes:
      return requiredLeases.makeLockStore(
        eventLoopGroup: eventLoopGroup, time: time, logger: logger)
    case .etcd:
      var configuration = EtcdLockStore.Configuration()
      configuration.keyPrefix = keyPrefix
      return EtcdLockStore(
        client: .withMetrics(
          configuration: etcd.configuration, eventLoopGroup: eventLoopGroup, logger: logger),
        configuration: configuration, time: time, logger: logger)
    case .redlock:
      let clients = eventLoopGroup.makeIterator().map { eventLoop in
        RedlockStore.EventLoopClients(
          eventLoop: eventLoop,
          clients: redis.addresses.map {
            redis.client(of: $0, name: clientName, on: eventLoop, logger: logger)
          })
      }
      var configuration = RedlockStore.Configuration()
      configuration.keyPrefix = keyPrefix
      configuration.nodeTimeout = redis.timeout
      return RedlockStore(
        clients: Array(clients), configuration: configuration, time: time, logger: logger)
    }
  }

  /// The settings that a sidecar needs to reach the same store.
  package var sidecarAccess: SidecarStoreAccess {
    var access =
      switch mode {
      case .redlock: redis.sidecarAccess("--redis-addresses", redis.addresses)
      case .etcd: etcd.sidecarAccess
      // The route to the store API is added at admission.
      case .kubernetes, .memory: SidecarStoreAccess()
      }
    access.arguments = ["--lock-mode", mode.rawValue] + access.arguments
    if !keyPrefix.isEmpty, !usesLeases { access.arguments.append("--key-prefix=\(keyPrefix)") }
    if mode == .redlock { access.arguments += redis.timeoutArguments }
    return access
  }

  /// Logs warnings about settings that will not work.
  package func warn(_ logger: Logger) {
    switch mode {
    case .redlock: redis.warn(of: redis.addresses, logger)
    case .etcd: etcd.warn(logger)
    case .kubernetes: break
    case .memory:
      logger.warning("locks are stored in this process only: sidecars do not share them")
    }
  }
}
