import Coordination
import Core
import Logging
package import OTLP
import ServiceKit
package import ServiceLifecycle
import TLS

/// Assembles and runs the `webhook` command: the admission server, metrics, probes, the operator
/// view (a status web page), the reaper (which releases the locks of stopped Pods) and the store
/// connections, and with Leases the store API for sidecars.
package struct WebhookProcess: Sendable {
  private let serviceEntries: [ServiceRunner.Entry]
  private let readiness: Readiness
  private let lameDuck: Duration
  private let logger: Logger

  /// Loads the certificates, and binds the ports.
  ///
  /// - Parameters:
  ///   - claimTTL: How long a lock or permit acquired at admission lasts if no sidecar takes it
  ///     over.
  ///   - storeAPI: Set if the store is Leases, which sidecars use through the webhook.
  ///   - services: Additional services that run while the stores do.
  /// - Throws: `FatalError` if a port or the certificates cannot be used.
  package init(
    configuration: WebhookConfiguration, cluster: ClusterConfiguration,
    registries: RegistryConfiguration?, identity: HookIdentity,
    template: SidecarTemplate, claims: any ClaimProvider, claimTTL: Duration, store: HookStore,
    storeAPI: StoreAPIConfiguration?, services: [any Service] = [], telemetry: TracedTelemetry
  ) async throws {
    let (time, logger) = (SystemTime(), telemetry.logger)
    let replica = ProcessEnvironment.current["HOSTNAME"] ?? ""
    let (certificates, certificateService) = try configuration.certificates.makeCertificates(
      cluster: cluster, identity: identity, telemetry: telemetry)
    let stores = claims.stores
    let api = try storeAPI.map {
      try StoreAPIServices(
        $0, webhook: configuration, store: store, checking: stores, certificates: certificates,
        time: time, logger: logger)
    }
    let images = try registries.map {
      try RegistryImageLookup($0, cluster: cluster, logger: logger)
    }
    let cluster = ClusterServices(
      cluster, identity: identity, claims: claims, claimTTL: claimTTL,
      store: store, replica: replica, time: time, logger: logger)
    let admission = PodAdmission(
      identity: identity, template: template, claims: claims,
      claimCollector: cluster.claimCollector, images: images,
      canLabelHolders: cluster.labelsHolders, storeRoutes: api?.monitor)

    let storeChecks =
      api.map { [$0.monitor.healthCheck] } ?? stores.map { Self.storeCheck($0, time).healthCheck }
    let readiness = Readiness(checks: [certificates.healthCheck] + storeChecks)
    var metricsRoutes = MonitorRoutes()
    metricsRoutes.addMetrics(telemetry.registry, readiness: readiness)
    let metricsTLS =
      configuration.isMetricsSecure ? try certificates.handlerFactory(server: "metrics") : nil
    let metrics = try MonitorServer(
      name: "metrics", address: configuration.metricsAddress, option: "metrics-bind-address",
      tls: metricsTLS, logger: logger, respond: metricsRoutes.respond)
    var probeRoutes = MonitorRoutes()
    probeRoutes.addHealth()
    probeRoutes.addReadiness(readiness)
    let view =
      configuration.viewAccess == .off
      ? nil : store.operatorView(identity: identity, replica: replica, time: time)
    view?.addRoutes(to: &probeRoutes, for: configuration.viewAccess)
    let probes = try MonitorServer(
      name: "probes", address: configuration.probeAddress, option: "health-probe-bind-address",
      logger: logger, respond: probeRoutes.respond)
    let endpoint = WebhookEndpoint(
      admission: admission, time: time, telemetry: telemetry, events: view?.events)
    let server = AdmissionServer(
      socket: try ListenSocket(
        .tcp(host: configuration.host, port: configuration.port), option: "port"),
      tls: try certificates.handlerFactory(
        server: "admission", clientCAFile: configuration.clientCAFile),
      endpoint: endpoint, logger: logger)
    let exporter = telemetry.exporter.map { [ServiceRunner.Entry($0)] } ?? []
    let background = services + cluster.services
    let storeServices: [ServiceRunner.Entry] =
      if let api {
        [.init(api.monitor, name: "store monitor"), .init(api.server, name: "store API")]
      } else {
        [
          .init(
            StoreMonitor(stores: stores, time: time, logger: logger), name: "store monitor",
            whenFinished: .keepRunning)
        ]
      }
    serviceEntries =
      exporter + stores.map { .init(StoreService(store: $0), name: "store") }
      + background.map { .init($0) } + (view.map { [.init($0, name: "view")] } ?? [])
      + storeServices + [
        .init(certificateService),
        .init(metrics), .init(probes),
        .init(server, name: "admission"),
      ]
    self.readiness = readiness
    lameDuck = configuration.lameDuck
    self.logger = logger
  }

  /// Runs until SIGTERM or until a service fails.
  package func run() async throws {
    try await ServiceRunner(
      serviceEntries, readiness: readiness, lameDuck: lameDuck, logger: logger
    ).run()
  }

  private static func storeCheck(
    _ store: any CoordinationStore, _ time: any TimeSource
  ) -> CachedCheck {
    CachedCheck(
      HealthCheck("store") {
        do throws(StoreError) {
          try await store.check(deadline: time.now + .seconds(1))
          return .healthy
        } catch {
          return .unhealthy("\(error)")
        }
      })
  }
}
