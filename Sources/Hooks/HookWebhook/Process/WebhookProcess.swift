import Coordination
import Core
import CoreMetrics
package import HookAdmission
import HookController
import HookStatus
import Kubernetes
package import Logging
import NIOPosix
import OTLP
package import PodContract
import PodInjection
import ServiceKit
import ServiceLifecycle
package import StoreAccess
import TLS

/// Assembles and runs the `webhook` command: the admission server, metrics, probes, the operator
/// view (a status web page), the controller and the store
/// connections, and with Leases the store API for sidecars.
package struct WebhookProcess {
  /// Opens the stores that the options select.
  package let stores: StoreFactory
  private let options: WebhookOptions
  private let identity: HookIdentity
  private let cluster: ClusterAccess
  private let telemetry: TracedTelemetry

  package var logger: Logger { telemetry.logger }
  private var serviceName: String { options.serviceName ?? identity.serviceName }

  /// Finds the API server, and bootstraps the process's logs, metrics and traces.
  ///
  /// - Throws: `UsageError` if `--kubeconfig` or an OpenTelemetry variable cannot be used.
  package init(_ options: WebhookOptions, identity: HookIdentity) throws {
    self.options = options
    self.identity = identity
    cluster = try options.kubernetes.access(for: identity)
    telemetry = TracedTelemetry(
      bootstrap: options.logging.level, component: identity.hookName, label: "webhook",
      metrics: .webhook, traces: try OTLPConfiguration(serviceName: identity.hookName))
    stores = StoreFactory(
      clientName: "\(identity.guardName)-webhook", cluster: cluster,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: telemetry.logger)
  }

  /// Where an administrator's limits are: the name of the webhook's Service, and its cluster.
  package var limitsSource: (service: String, cluster: ClusterAccess) { (serviceName, cluster) }

  /// Loads the certificates, binds the ports, and runs until SIGTERM or until a service fails.
  ///
  /// - Parameters:
  ///   - hook: Its stores and services run too.
  ///   - storeAccess: How the sidecars reach the stores.
  ///   - witness: Makes the replica a witness, if the store keeps locks in Leases.
  ///   - disks: Lets the controller move disks from dead nodes.
  /// - Throws: `FatalError` if a port or the certificates cannot be used, or `UsageError` if an
  ///   option needs the API server and there is none.
  package func run(
    _ hook: Hook, storeAccess: SidecarStoreAccess, witness: WitnessOptions? = nil,
    disks: DiskOptions? = nil
  ) async throws {
    // A tenant can make objects of several megabytes, and malloc must not keep that memory.
    LargeAllocations.returnToSystem()
    let time = EventLoopTime()
    let share = FairShare(
      "store requests", slots: StoreFactory.maximumTenantOperations, waitingPerKey: 4096, time: time
    )
    let claims = ClaimProvider(hook: hook, claimTTL: options.claimTTL, share: share, time: time)
    let replica = ProcessEnvironment.current["HOSTNAME"] ?? ""
    let archive =
      options.registry.isEnabled
      ? ImageArchive.make(service: serviceName, cluster: cluster, time: time, logger: logger) : nil
    let images =
      options.registry.isEnabled
      ? try RegistryImageLookup(
        options.registry, cluster: cluster, archive: archive, logger: logger) : nil
    var template = options.injection.template(for: identity, access: storeAccess)
    template.warn(logger)
    let (certificates, certificateService) = try options.certificates.makeCertificates(
      service: serviceName, cluster: cluster, identity: identity, telemetry: telemetry)
    let stores = hook.backends
    let metrics = ControllerMetrics()
    // The controller has its own thread, because decoding a tenant's large objects must delay no renewal.
    let controllerLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1).next()
    let nodes = cluster.makeClient(maximumConnections: 1, eventLoopGroup: controllerLoop).map {
      Informer.nodes($0, time: time, logger: logger) { metrics.watchFailures.increment() }
    }
    var control: ClusterServices?
    if options.isControllerEnabled {
      control = nodes.flatMap { nodes in
        ClusterServices(
          makeClient: {
            cluster.makeClient(maximumConnections: $0, eventLoopGroup: $1 ? nil : controllerLoop)
          }, clientID: cluster.clientID,
          server: cluster.server, nodes: nodes, identity: identity, claims: claims,
          storePorts: storeAccess.usesStoreAPI ? [options.storePort] : storeAccess.ports.sorted(),
          drivers: Set(disks?.revokingDrivers ?? []), replica: replica,
          isTrusted: { bundle in
            certificates.chain.map { CertificateSet.trustBundle(bundle, hasSigned: $0) } ?? true
          }, metrics: metrics, time: time, logger: logger)
      }
      // That is no error, because guarded Pods cannot be created while the webhook is down.
      if control == nil {
        logger.warning(
          "no access to the API server: the controller is disabled",
          metadata: ["reason": "\(cluster.unavailableReason)"])
      }
    }
    let api =
      storeAccess.usesStoreAPI
      ? try StoreAPIServices(
        options, identity: identity, service: serviceName, cluster: cluster, hook: hook,
        witness: witness?.settings(replica: replica, port: options.storePort), nodes: nodes,
        cache: control?.cache, share: share, certificates: certificates, time: time, logger: logger)
      : nil
    if api == nil { template.issuer = control?.issuer }
    var admission = PodAdmission(of: identity, template: template, claims: claims)
    admission.images = images
    admission.storeRoutes = api?.monitor
    control?.connect(&admission)

    let storeChecks =
      api.map { [$0.monitor.healthCheck] } ?? stores.map { storeCheck($0, time).healthCheck }
    let secretPath = try makeSecretPath(configuration: serviceName, time: time)
    let pathChecks = secretPath.map { [$0.healthCheck] } ?? []
    var spreader: ReplicaSpreader?
    if control != nil, let nodes, let client = cluster.makeClient(maximumConnections: 1) {
      spreader = ReplicaSpreader(
        client: client, nodes: nodes, replica: replica, namespace: cluster.namespace,
        isWitness: api?.witness != nil, time: time, logger: logger)
    }
    let clusterChecks = [
      control?.cache.healthCheck, hook.limits?.healthCheck, spreader?.healthCheck,
    ].compactMap(\.self)
    let readiness = Readiness(
      checks: [certificates.healthCheck] + storeChecks + pathChecks + clusterChecks)
    let view =
      options.viewAccess == .off
      ? nil
      : OperatorView(
        identity, replica: replica, store: hook.store, backends: stores,
        history: hook.gauges?.history, time: time
      ) { [control] in
        control?.snapshot ?? ClusterSnapshot()
      }
    let admissionServer = AdmissionServer(
      socket: try ListenSocket(.tcp(host: options.host, port: options.port), option: "port"),
      tls: try certificates.handlerFactory(server: "admission", clientCAFile: options.clientCAFile),
      endpoint: WebhookEndpoint(
        admission: admission, secretPath: secretPath, time: time, telemetry: telemetry,
        events: view?.events),
      logger: logger)

    // Services stop in reverse order, so each one outlives those that use it.
    var entries: [ServiceRunner.Entry] = []
    if let exporter = telemetry.exporter { entries.append(.init(exporter)) }
    let storeLoop = MultiThreadedEventLoopGroup.singleton.next()
    for store in stores {
      entries.append(.init(EventLoopService(store, on: storeLoop), name: "store"))
    }
    if let nodes, control != nil || api?.witness != nil {
      entries.append(.init(EventLoopService(nodes, on: controllerLoop), name: "nodes"))
    }
    if let gauges = hook.gauges { entries.append(.init(gauges)) }
    for service in control?.services ?? [] {
      entries.append(.init(EventLoopService(service, on: controllerLoop)))
    }
    if let spreader { entries.append(.init(spreader, name: "replica spreader")) }
    if let limits = hook.limits { entries.append(.init(limits, name: "limits")) }
    if let view { entries.append(.init(EventLoopService(view, on: controllerLoop), name: "view")) }
    if let api {
      if let witness = api.witness { entries.append(.init(witness, name: "witness")) }
      entries.append(.init(EventLoopService(api.monitor, on: storeLoop), name: "store monitor"))
      entries.append(.init(api.server, name: "store API"))
    } else {
      let monitor = StoreMonitor(stores: stores, time: time, logger: logger)
      entries.append(.init(monitor, name: "store monitor", whenFinished: .keepRunning))
    }
    entries.append(.init(certificateService))
    if let archive { entries.append(.init(archive, name: "image archive")) }
    if let secretPath { entries.append(.init(secretPath, name: "secret path")) }
    entries.append(.init(try metricsServer(readiness, certificates)))
    entries.append(.init(try probeServer(readiness, view)))
    entries.append(.init(admissionServer, name: "admission"))
    try await ServiceRunner(
      entries, readiness: readiness, lameDuck: options.lameDuck,
      drain: { await api?.witness?.retire() }, logger: logger
    ).run()
  }

  private func makeSecretPath(configuration: String, time: any TimeSource) throws -> SecretPath? {
    guard options.isPathSecret else {
      if options.clientCAFile == nil {
        logger.notice("any client can send admission requests: set --enable-secret-path")
      }
      return nil
    }
    guard let client = cluster.makeClient() else {
      throw cluster.missingAccess(for: "enable-secret-path", value: "true")
    }
    return SecretPath(configuration: configuration, client: client, time: time, logger: logger)
  }

  private func metricsServer(
    _ readiness: Readiness, _ certificates: ServingCertificates
  ) throws -> MonitorServer {
    var routes = MonitorRoutes()
    routes.addMetrics(telemetry.registry, readiness: readiness)
    let tls = options.isMetricsSecure ? try certificates.handlerFactory(server: "metrics") : nil
    return try MonitorServer(
      name: "metrics", address: options.monitorAddress, option: "monitor-address", tls: tls,
      logger: logger, respond: routes.respond)
  }

  private func probeServer(
    _ readiness: Readiness, _ view: OperatorView?
  ) throws -> MonitorServer {
    var routes = MonitorRoutes()
    routes.addHealth()
    routes.addReadiness(readiness)
    view?.addRoutes(to: &routes, for: options.viewAccess)
    return try MonitorServer(
      name: "probes", address: options.probeAddress, option: "probe-address", logger: logger,
      respond: routes.respond)
  }

  private func storeCheck(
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
