import HTTPServer
import LLMProtocols
import Logging
package import NIOCore
package import OTLP
import ResumableStreams
package import ServiceKit
import ServiceLifecycle

/// The assembled gateway: the API server, its background services, and the metrics server.
package struct GatewayProcess: Sendable {
  /// The bound address of the API. If port 0 was requested, this has the actual port.
  package let address: ListenAddress
  /// The bound address of the metrics and health endpoints.
  package let monitorAddress: ListenAddress
  private let services: [ServiceRunner.Entry]
  private let readiness: Readiness
  private let configuration: GatewayConfiguration
  private let logger: Logger

  /// Loads the configured files and binds both addresses.
  ///
  /// - Throws: If a file is invalid or an address is unavailable.
  package init(
    configuration: GatewayConfiguration, eventLoopGroup: any EventLoopGroup,
    telemetry: TracedTelemetry
  ) throws(FatalError) {
    let logger = telemetry.logger
    let metrics = GatewayMetrics(providers: configuration.providers.map(\.name))
    let providers = try ProviderSet(
      configuration.providers, proxies: configuration.proxies, eventLoopGroup: eventLoopGroup)
    let keys = try configuration.keysFile.map { path throws(FatalError) in
      try ReloadingFile(
        "keys file", path: path, limit: APIKeys.maximumBytes, logger: logger,
        parse: { try APIKeys(parsing: $0, hasPrices: configuration.pricesFile != nil) })
    }
    let prices = try configuration.pricesFile.map { path throws(FatalError) in
      try ReloadingFile(
        "prices file", path: path, limit: PriceTable.maximumBytes, logger: logger,
        parse: { try PriceTable(parsing: $0) })
    }
    let stores = GatewayStores(configuration, eventLoopGroup: eventLoopGroup, logger: logger)
    let agents = try AgentFactory(
      configuration.agents, proxies: configuration.proxies, blobs: stores.agentCache,
      eventLoopGroup: eventLoopGroup, logger: logger)
    let settlements = DeferredSettlements(store: stores.budgets, logger: logger)
    let streams = ResumableStreams(store: stores.streams)
    let generations = GenerationRunner(eventLoopGroup)
    let readiness = Readiness(checks: [])
    var routes = MonitorRoutes()
    let breaker = CircuitBreaker(
      configuration.breaker, store: stores.circuits, logger: logger)
    let unattended = UnattendedStreams(configuration.unattended)
    let bodyLimits = RequestBodyLimits(
      maximumBytes: configuration.maximumBodyBytes,
      totalBytes: configuration.maximumBodyBytesInFlight)
    let gauges = GatewayGauges(
      breaker: breaker, streams: streams, unattendedStreams: unattended,
      bodyBudget: bodyLimits.budget)
    routes.addMetrics(telemetry.registry, readiness: readiness) { await gauges.record() }
    routes.addHealth()
    routes.addReadiness(readiness)
    let tracing = RequestTracing(
      tracer: telemetry.tracer, isExporting: telemetry.exporter != nil)
    let pool = ProviderPool(
      providers, monitor: ProviderMonitor(metrics: metrics, logger: logger), tracing: tracing)
    let limiter = TokenLimiter(
      store: stores.budgets, settlements: settlements,
      limit: TokenLimit(tokens: configuration.tokensPerInterval, interval: configuration.interval),
      holdFor: configuration.maximumResponseTime, logger: logger)
    let spend = SpendLimiter(
      configuration, prices: { prices?.value },
      upstreams: { model throws(APIError) in
        try pool.candidates(for: model).map { ($0.name, $0.upstreamName(of: model)) }
      }, store: stores.moneyBudgets, logger: logger)
    let spendHandler = SpendHandler(limiter: spend, ledger: stores.ledger)
    routes.add("/spend") { await spendHandler.respond(to: $0) }
    let monitor = try MonitorServer(
      name: "monitor", address: configuration.monitorAddress, option: "monitor-address",
      logger: logger, respond: routes.respond)
    let socket = try ListenSocket(configuration.address, option: "host")
    guard let descriptor = socket.takeDescriptor() else {
      throw FatalError("\(socket.address) is already being served", code: .serviceFailed)
    }
    let streamer = EventStreamer(
      configuration, streams: streams, generations: generations, unattended: unattended,
      metrics: metrics)
    let service = GatewayService(
      tracing: TracingMiddleware(
        tracing: tracing, tracer: telemetry.exporter == nil ? nil : telemetry.tracer),
      accessLog: AccessLogMiddleware(metrics: metrics),
      errors: ErrorMiddleware(),
      publicRoutes: PublicRoutesMiddleware(readiness: readiness),
      authentication: AuthenticationMiddleware(
        trustsUserHeader: configuration.trustsUserHeader, keys: keys,
        allowsAnonymous: configuration.allowsAnonymous,
        rejectsBrowserOrigins: configuration.rejectsBrowserOrigins),
      usage: UsageMiddleware(limiter: limiter, spend: spend, breaker: breaker, metrics: metrics),
      router: Router(
        configuration, providers: pool, limiter: limiter, spend: spendHandler, breaker: breaker,
        streamer: streamer,
        agents: agents, metrics: metrics),
      bodyLimits: bodyLimits, logger: logger)
    let server = HTTPServer(
      descriptor: descriptor, limits: Self.limits(configuration), eventLoopGroup: eventLoopGroup,
      logger: logger, onConnections: { metrics.connectionsChanged(by: $0) },
      onRefusal: { _ in metrics.countInvalidRequest() },
      respond: { try await service.respond(to: $0) })
    let drainingServer = DrainingServer(
      server: server, generations: generations, providers: pool,
      streamsAreShared: configuration.redis != nil, gracePeriod: configuration.gracePeriod,
      logger: logger)
    // Services stop in reverse order, so each comes after those it depends on.
    var services = telemetry.exporter.map { [ServiceRunner.Entry($0)] } ?? []
    services += stores.clients.map { .init($0, name: "redis") }
    services += [.init(settlements, name: "settlements"), .init(streams, name: "streams")]
    services.append(.init(agents.remoteTools, name: "MCP servers"))
    if let file = configuration.providersFile {
      let reloader = ProvidersReloader(
        file: file, providers: providers, metrics: metrics, logger: logger)
      services.append(.init(reloader, name: "upstreams file"))
    }
    if let prices { services += [.init(prices), .init(spend.settlements, name: "spend")] }
    if let keys { services.append(.init(keys)) }
    services += [.init(monitor), .init(drainingServer, name: "server")]
    self.services = services
    address = socket.address
    monitorAddress = monitor.address
    self.readiness = readiness
    self.configuration = configuration
    self.logger = logger
  }

  /// Runs until SIGTERM or until a service fails.
  package func run() async throws {
    logger.notice(
      "Serving",
      metadata: [
        "address": "\(address)", "monitor": "\(monitorAddress)",
        "providers": "\(configuration.providers.map(\.name).joined(separator: ", "))",
      ])
    try await ServiceRunner(
      services, readiness: readiness, lameDuck: configuration.lameDuck,
      grace: configuration.gracePeriod, logger: logger
    ).run()
  }

  private static func limits(_ configuration: GatewayConfiguration) -> HTTPServerLimits {
    var limits = HTTPServerLimits()
    // Each client may need a provider connection too. Leave some descriptors for files and Redis.
    limits.connections = min(
      configuration.maximumConnections, max(16, (OpenFiles.raiseLimit() - 256) / 2))
    // Treat a half-close as a disconnect, because generating a response costs money.
    limits.allowsHalfClosure = false
    return limits
  }
}
