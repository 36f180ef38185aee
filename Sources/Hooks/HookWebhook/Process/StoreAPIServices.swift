import HookStatus
import Coordination
import Core
import Kubernetes
import Logging
import ServiceKit
import StoreAPI
import StoreAccess
import TLS

/// Assembles the webhook's services that let sidecars use the Lease stores.
struct StoreAPIServices: Sendable {
  let server: StoreAPIServer
  let monitor: StoreRouteMonitor

  /// The name of the store API's port in the webhook's Service.
  private static let portName = "https-store"

  /// Binds the port.
  ///
  /// - Parameter name: The name of the webhook's Service.
  init(
    _ options: WebhookOptions, service name: String, cluster: ClusterAccess, store: HookStore,
    checking stores: [any CoordinationStore], certificates: ServingCertificates,
    time: any TimeSource, logger: Logger
  ) throws {
    if options.certificates.mode == .files, certificates.trustBundle == nil {
      let directory = options.certificates.directory
      throw FatalError(
        "--lock-mode kubernetes needs \(directory)/ca.crt, the CA that sidecars trust: add it, or "
          + "use --certificate-mode self-managed", code: .certificates)
    }
    let namespace = cluster.namespace
    let serverName = "\(name).\(namespace).svc"
    // A client of its own, so that reviews of invalid tokens cannot delay renewals.
    guard let client = cluster.makeClient(maximumConnections: StoreAPIServer.maximumReviews) else {
      throw cluster.missingAccess(for: "lock-mode", value: "kubernetes")
    }
    let endpoint: StoreEndpoint =
      switch store {
      case .locks(let locks): .locks(locks)
      case .semaphores(let permits, _, _): .permits(permits)
      }
    server = StoreAPIServer(
      socket: try ListenSocket(
        .tcp(host: options.host, port: options.storePort), option: "store-port"),
      tls: try certificates.handlerFactory(server: "store API"),
      endpoint: endpoint, time: time, logger: logger,
      review: { try await client.review(token: $0, audience: serverName) })
    monitor = StoreRouteMonitor(
      serverName: serverName,
      check: {
        for store in stores { try await store.check(deadline: time.now + .seconds(5)) }
        _ = try await client.review(token: "startup-check", audience: serverName)
      },
      findAddress: {
        if let address = options.storeAddress { return address }
        let service = try await client.serviceAddress(name, in: namespace, portName: Self.portName)
        guard let port = service.port else {
          throw StoreRouteMonitor.NotReady(
            description: "Service \(namespace)/\(name) needs a port named \(Self.portName) with "
              + "targetPort \(options.storePort)")
        }
        guard let clusterIP = service.clusterIP else {
          return .tcp(host: serverName, port: options.storePort)
        }
        return .tcp(host: clusterIP, port: port)
      }, trustBundle: { certificates.trustBundle }, time: time, logger: logger)
  }
}
