import Accounting
import AgentService
import HTTPServer
import LLMProtocols
import Logging
import Metrics
package import NIOCore
import NIOHTTP1
package import OTLP
import Providers
package import ServiceKit
import ServiceLifecycle

/// The assembled gateway: the API server, its background services, and the metrics server.
package struct GatewayProcess: Sendable {
  /// The bound address of the API. If port 0 was requested, this has the actual port.
  package let address: ListenAddress
  /// The bound address of the metrics and health endpoints.
  package let monitorAddress: ListenAddress
  private let runner: ServiceRunner
  private let providerNames: [String]
  private let logger: Logger
  private let accessLog: BatchedLog

  /// Loads the configured files and binds both addresses.
  ///
  /// - Throws: If a file is invalid or an address is unavailable.
  package init(
    options: GatewayOptions, traces: TraceSettings, eventLoopGroup: any EventLoopGroup,
    telemetry: TracedTelemetry
  ) throws {
    let logger = telemetry.logger
    if let warning = traces.warning { logger.warning("\(warning)") }
    if traces.recordsContent { logger.notice("Traces carry prompts and answers") }
    let (upstreams, providersFile) = try options.provider.load()
    providerNames = upstreams.map(\.name)
    let providers = try ProviderSet(
      upstreams, proxies: options.provider.proxies, eventLoopGroup: eventLoopGroup, logger: logger)
    let stores = try GatewayStores(options, eventLoopGroup: eventLoopGroup, logger: logger)
    let agents = try AgentFactory(
      options.agents, network: options.provider, blobs: stores.agentCache,
      eventLoopGroup: eventLoopGroup, logger: logger)
    let redisMonitor = stores.clients.first.map { RedisMonitor(client: $0, logger: logger) }
    let catalog = try options.users.catalog.map {
      try CatalogSource(
        $0, proxies: options.provider.proxies, eventLoopGroup: eventLoopGroup, logger: logger)
    }
    let issuers = try TokenIssuers(
      options.users, proxies: options.provider.proxies, eventLoopGroup: eventLoopGroup,
      logger: logger)
    let accountant = try Accountant(
      options.users, catalog: catalog, issuers: issuers, stores: stores.budgets,
      providers: providers,
      logger: logger)
    let readiness = Readiness(
      checks: [redisMonitor?.readinessCheck, accountant.readinessCheck, catalog?.readinessCheck]
        .compactMap { $0 })
    var routes = MonitorRoutes()
    let bodyLimits = RequestBodyLimits(
      maximumBytes: GatewayOptions.maximumBodyBytes,
      totalBytes: options.maximumBodyBytesInFlight)
    let gauges = GatewayGauges(
      bodyBudget: bodyLimits.budget, providers: providers, accountant: accountant)
    routes.addMetrics(
      telemetry.registry, readiness: readiness, refresh: { gauges.record() },
      families: { await accountant.spendReport.metrics() })
    routes.addHealth()
    routes.addReadiness(readiness)
    let tracing = RequestTracing(
      tracer: telemetry.tracer, isExporting: telemetry.exporter != nil)
    let pool = ProviderPool(providers, tracing: tracing, catalog: catalog?.facts)
    let page = OperatorPage(
      accountant: accountant, providers: providers,
      scope: !stores.clients.isEmpty
        ? "on all replicas"
        : stores.stateFile != nil ? "on this gateway" : "on this replica since it started")
    let reports: [String: MonitorRoutes.Handler] = [
      "/": page.respond, "/spend": accountant.spendReport.respond,
      "/spend.csv": accountant.spendReport.export,
    ]
    let viewAccess = options.viewAccess
    for (path, respond) in reports where viewAccess != .off {
      routes.add(path) { request in
        guard let refusal = viewAccess.refusal(of: request) else { return await respond(request) }
        return .text(refusal, status: .forbidden)
      }
    }
    let monitor = try MonitorServer(
      name: "monitor", address: options.monitorAddress, option: "monitor-address",
      logger: logger, respond: routes.respond)
    let socket = try ListenSocket(options.address, option: "address")
    let descriptor = try socket.takeDescriptor()
    let admission = AdmissionControl(
      policy: AccessPolicy(options.users), accountant: accountant, providers: pool,
      defaultModel: options.provider.model,
      tracer: telemetry.exporter == nil ? nil : telemetry.tracer,
      recordsContent: traces.recordsContent)
    accessLog = BatchedLog("request", like: logger)
    let browsers = BrowserGuard(
      listeningOn: options.address, allowsAnonymous: options.users.allowsAnonymous,
      origins: options.origins)
    let service = GatewayService(
      tracing: tracing, accessLog: AccessLogMiddleware(log: accessLog),
      publicRoutes: PublicRoutesMiddleware(
        readiness: readiness,
        allowsBrowsers: options.users.checksCredentials && !options.users.allowsAnonymous,
        browsers: browsers, proxyHeaders: AuthenticationMiddleware.proxyHeaders(options.users)),
      authentication: AuthenticationMiddleware(
        options.users, users: accountant.users, browsers: browsers),
      router: Router(
        options, admission: admission, accountant: accountant, providers: providers, agents: agents),
      writer: ResponseWriter(users: accountant.users, keepAliveInterval: options.keepAliveInterval),
      bodyLimits: bodyLimits, logger: logger)
    let connections = Meter(label: "cortex_connections")
    let server = HTTPServer(
      descriptor: descriptor, limits: Self.limits(options), eventLoopGroup: eventLoopGroup,
      logger: logger, onConnections: { connections.increment(by: Double($0)) },
      onRefusal: { _ in service.accessLog.countInvalidRequest() },
      respond: { try await service.respond(to: $0) })
    let drainingServer = DrainingServer(
      server: server, providers: providers, gracePeriod: options.shutdown.gracePeriod,
      logger: logger)
    // Services stop in reverse order, so each comes after those it depends on.
    var services = telemetry.exporter.map { [ServiceRunner.Entry($0)] } ?? []
    services += stores.clients.map { .init($0, name: "redis") }
    if let file = stores.stateFile { services.append(.init(file, name: "state file")) }
    if let redisMonitor { services.append(.init(redisMonitor, name: "redis monitor")) }
    services += accountant.services
    services.append(.init(agents.remoteTools, name: "MCP servers"))
    if let file = providersFile {
      let reloader = ProvidersReloader(file: file, providers: providers, logger: logger)
      services.append(.init(reloader, name: "upstreams file"))
    }
    services.append(.init(HealthProber(pool), name: "provider probes"))
    services += [.init(monitor), .init(drainingServer, name: "server")]
    runner = ServiceRunner(
      services, readiness: readiness, lameDuck: options.shutdown.lameDuck,
      grace: options.shutdown.gracePeriod, logger: logger)
    address = socket.address
    monitorAddress = monitor.address
    self.logger = logger
  }

  /// Runs until SIGTERM or until a service fails.
  package func run() async throws {
    logger.notice(
      "Serving",
      metadata: [
        "address": "\(address)", "monitor": "\(monitorAddress)",
        "providers": "\(providerNames.joined(separator: ", "))",
      ])
    defer { accessLog.flush() }
    try await runner.run()
  }

  private static func limits(_ options: GatewayOptions) -> HTTPServerLimits {
    var limits = HTTPServerLimits()
    // Each client may need a provider connection too. Leave some descriptors for files and Redis.
    limits.connections = min(
      options.maximumConnections, max(16, (OpenFiles.raiseLimit() - 256) / 2))
    // Treat a half-close as a disconnect, because generating a response costs money.
    limits.allowsHalfClosure = false
    return limits
  }
}
