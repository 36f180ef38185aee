import Coordination
import Core
import Kubernetes
import Logging
import NIOCore
import ServiceKit

/// How a process reaches the Leases that store locks and permits with `--lock-mode kubernetes`.
enum LeaseAccess: Sendable {
  /// Webhooks and one-shot commands use the API server.
  case apiServer(KubernetesConfiguration, LeaseStoreConfiguration)
  /// Sidecars use the webhook's store API.
  case webhook(StoreAPIClient.Settings)

  /// Enough for a few hundred renewals per second on a slow API server.
  private static let maximumConnections = 64

  /// Returns `nil` after recording an error if the process cannot reach the API server.
  static func direct(
    _ cluster: ClusterConfiguration, keyPrefix: String, isOneShot: Bool,
    _ reader: inout OptionReader
  ) -> LeaseAccess? {
    guard let access = cluster.access else {
      if !cluster.isKubeconfigRejected {
        reader.reject(
          "lock-mode", value: "kubernetes",
          allowed: "kubernetes only with access to the API server (\(cluster.missingAccessReason))")
      }
      return nil
    }
    var configuration = LeaseStoreConfiguration(namespace: cluster.namespace)
    configuration.keyPrefix = keyPrefix
    configuration.isOneShot = isOneShot
    return .apiServer(access, configuration)
  }

  func makeLockStore(
    eventLoopGroup: any EventLoopGroup, time: any TimeSource, logger: Logger
  ) -> any LockStore {
    switch self {
    case .apiServer(let access, let configuration):
      LeaseLockStore(
        client: Self.client(access, eventLoopGroup), configuration: configuration, time: time,
        logger: logger)
    case .webhook(let settings):
      RemoteLockStore(client: StoreAPIClient(settings, eventLoopGroup: eventLoopGroup, time: time))
    }
  }

  func makeSemaphoreStore(
    staleAfter: Duration, eventLoopGroup: any EventLoopGroup, time: any TimeSource,
    logger: Logger
  ) -> any SemaphoreStore {
    switch self {
    case .apiServer(let access, let configuration):
      LeaseSemaphoreStore(
        client: Self.client(access, eventLoopGroup), configuration: configuration,
        staleAfter: staleAfter, time: time, logger: logger)
    case .webhook(let settings):
      RemoteSemaphoreStore(
        client: StoreAPIClient(settings, eventLoopGroup: eventLoopGroup, time: time),
        staleAfter: staleAfter)
    }
  }

  private static func client(
    _ access: KubernetesConfiguration, _ eventLoopGroup: any EventLoopGroup
  ) -> KubernetesClient {
    KubernetesClient(
      access, eventLoopGroup: eventLoopGroup, maximumConnections: maximumConnections,
      readFile: ClusterConfiguration.readFile)
  }
}
