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

  /// Loads the certificates and binds the ports.
  ///
  /// - Parameters:
  ///   - options: The command's options.
  ///   - identity: The names of this installation.
  ///   - cluster: The way to the API server, for the features that need it.
  ///   - storeAccess: How the sidecars reach the stores.
  ///   - claims: Acquires locks or permits at admission.
  ///   - claimTTL: How long those last if no sidecar takes them over.
  ///   - store: The stores that `claims` uses.
  ///   - services: Additional services that run while the stores do.
  ///   - telemetry: The process's logger, metrics and tracer.
  /// - Throws: `FatalError` if a port or the certificates cannot be used, or `UsageError` if an
  ///   option needs the API server and there is none.
  package init(
    _ options: WebhookOptions, identity: HookIdentity, cluster: ClusterAccess,
    storeAccess: SidecarStoreAccess, claims: any ClaimProvider, claimTTL: Duration,
    store: HookStore, services: [any Service] = [], telemetry: TracedTelemetry
  ) throws {
    let time = SystemTime()
    let logger = telemetry.logger
    let replica = ProcessEnvironment.current["HOSTNAME"] ?? ""
    let serviceName = options.serviceName ?? identity.serviceName
    let images =
      options.registry.isEnabled
      ? try RegistryImageLookup(options.registry, cluster: cluster, logger: logger) : nil
    let template = options.injection.template(for: identity, access: storeAccess)
    template.warn(logger)
    let (certificates, certificateService) = try options.certificates.makeCertificates(
      service: serviceName, cluster: cluster, identity: identity, telemetry: telemetry)
    let stores = claims.stores
    let api =
      storeAccess.usesStoreAPI
      ? try StoreAPIServices(
        options, service: serviceName, cluster: cluster, store: store, checking: stores,
        certificates: certificates, time: time, logger: logger) : nil
    let reaper =
      options.isReaperEnabled
      ? ClusterServices(
        cluster, identity: identity, claims: claims, claimTTL: claimTTL, store: store,
        replica: replica, time: time, logger: logger) : nil
    let admission = PodAdmission(
      identity: identity, template: template, claims: claims,
      claimCollector: reaper?.claimCollector, images: images, canLabelHolders: reaper != nil,
      storeRoutes: api?.monitor)

    let storeChecks =
      api.map { [$0.monitor.healthCheck] } ?? stores.map { Self.storeCheck($0, time).healthCheck }
    let readiness = Readiness(checks: [certificates.healthCheck] + storeChecks)
    var metricsRoutes = MonitorRoutes()
    metricsRoutes.addMetrics(telemetry.registry, readiness: readiness)
    let metricsTLS =
      options.isMetricsSecure ? try certificates.handlerFactory(server: "metrics") : nil
    let metrics = try MonitorServer(
      name: "metrics", address: options.monitorAddress, option: "monitor-address",
      tls: metricsTLS, logger: logger, respond: metricsRoutes.respond)
    var probeRoutes = MonitorRoutes()
    probeRoutes.addHealth()
    probeRoutes.addReadiness(readiness)
    let view =
      options.viewAccess == .off
      ? nil : store.operatorView(identity: identity, replica: replica, time: time)
    view?.addRoutes(to: &probeRoutes, for: options.viewAccess)
    let probes = try MonitorServer(
      name: "probes", address: options.probeAddress, option: "probe-address",
      logger: logger, respond: probeRoutes.respond)
    let endpoint = WebhookEndpoint(
      admission: admission, time: time, telemetry: telemetry, events: view?.events)
    let server = AdmissionServer(
      socket: try ListenSocket(
        .tcp(host: options.host, port: options.port), option: "port"),
      tls: try certificates.handlerFactory(
        server: "admission", clientCAFile: options.clientCAFile),
      endpoint: endpoint, logger: logger)
    let exporter = telemetry.exporter.map { [ServiceRunner.Entry($0)] } ?? []
    let background = services + (reaper?.services ?? [])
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
    lameDuck = options.lameDuck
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
