import Coordination
import Core
import HookAdmission
import HookController
import Kubernetes
import Logging
import PodContract
import ServiceKit
import StoreAPI
import StoreAccess
import TLS

/// Assembles the webhook's services that let sidecars use the Lease stores.
struct StoreAPIServices: Sendable {
  let server: StoreAPIServer
  let monitor: StoreRouteMonitor
  let witness: Witness?

  /// The name of the store API's port in the webhook's Service.
  private static let portName = "https-store"

  /// Binds the port.
  ///
  /// - Parameters:
  ///   - name: The name of the webhook's Service.
  ///   - witnessSettings: Nil if this replica is no witness.
  ///   - nodes: The witness needs it, and the caller runs it.
  init(
    _ options: WebhookOptions, identity: HookIdentity, service name: String, cluster: ClusterAccess,
    hook: Hook, witness witnessSettings: Witness.Settings?, nodes: Informer<KubernetesNode>?,
    cache: ClusterCache?, share: FairShare, certificates: ServingCertificates,
    time: any TimeSource, logger: Logger
  ) throws {
    if options.certificates.mode == .files, certificates.trustBundle == nil {
      let directory = options.certificates.directory
      throw FatalError(
        "--lock-mode kubernetes needs \(directory)/ca.crt, the CA that sidecars trust: add it, or "
          + "use --certificate-mode self-managed", code: .certificates)
    }
    let namespace = cluster.namespace
    let settings = SidecarTokens.Settings(
      identity: identity, namespace: namespace, service: name, lifetime: options.tokenLifetime)
    let serverName = settings.serverName
    // A client of its own, so that reviews of invalid tokens cannot delay renewals.
    let connections = StoreAPIServer.reviewConnections + StoreFactory.maximumTenantOperations
    guard let client = cluster.makeClient(maximumConnections: connections),
      let leases = hook.store.backend.directAccess
    else {
      throw cluster.missingAccess(for: "lock-mode", value: "kubernetes")
    }
    if let witnessSettings, let nodes {
      witness = try Witness.make(witnessSettings, for: hook.locks, nodes: nodes, logger: logger)
    } else {
      witness = nil
    }
    let tokens = SidecarTokens(
      settings, client: client, leases: leases, cachedSidecar: { cache?.sidecar(of: $0) },
      time: time, logger: logger)
    server = StoreAPIServer(
      socket: try ListenSocket(
        .tcp(host: options.host, port: options.storePort), option: "store-port"),
      tls: try certificates.handlerFactory(server: "store API"),
      endpoint: hook.endpoint(witness), notices: hook.notices, tokens: tokens, share: share,
      time: time,
      logger: logger)
    monitor = StoreRouteMonitor(
      serverName: serverName,
      check: {
        let request = HedgedRequest(time: time)
        for store in hook.backends { try await request.run { try await store.check(deadline: $0) } }
        _ = try await request.run {
          try await client.review(
            token: "startup-check", audience: serverName, timeout: $0 - time.now)
        }
        // A sidecar that the cache lacks is authenticated by reading its Pod.
        _ = try await client.pod(
          ObjectReference(namespace: namespace, name: "startup-check", uid: ""))
      }, probeTokens: { await tokens.probe() },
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
