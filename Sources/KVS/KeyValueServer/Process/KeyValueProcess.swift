package import Core
import Glibc
import HTTPServer
import Logging
package import NIOCore
import NIOHTTP1
package import OTLP
package import ObjectStore
package import ServiceKit
import ServiceLifecycle

/// Runs all services of http-kvs: the storage backend, the HTTP server, and the metrics and health
/// endpoints.
package struct KeyValueProcess: Sendable {
  /// The bound address. A configured port 0 is replaced by the port that the kernel chose.
  package let address: ListenAddress
  package let monitorAddress: ListenAddress
  private let runner: ServiceRunner
  private let options: ServingOptions
  private let logger: Logger

  /// Binds the addresses and loads the tokens file, so that configuration errors surface at
  /// startup.
  package init(
    options: ServingOptions, store: any ObjectStore,
    clock: any TimeSource = SystemTime(),
    eventLoopGroup: any EventLoopGroup, telemetry: TracedTelemetry
  ) throws(FatalError) {
    let logger = telemetry.logger
    let tokens = try options.access.tokensFile.map { path throws(FatalError) in
      try TokenTable.file(at: path, logger: logger)
    }
    let check = StoreHealthCheck(logger: logger) { () throws(ObjectStoreError) in
      try await store.check()
    }
    let readiness = Readiness(checks: [
      CachedCheck(HealthCheck("store") { await check.health() }, interval: .seconds(2)).healthCheck
    ])
    var routes = MonitorRoutes()
    routes.addMetrics(telemetry.registry, readiness: readiness)
    routes.addHealth()
    routes.addReadiness(readiness)
    let monitor = try MonitorServer(
      name: "monitor", address: options.monitorAddress, option: "monitor-address",
      logger: logger, respond: routes.respond)
    let socket = try ListenSocket(options.address, option: "address")
    let metrics = KeyValueMetrics()
    let service = KeyValueService(
      options: options, store: store, tokens: tokens, readiness: readiness,
      clock: clock, metrics: metrics, logger: logger)
    let tracing = RequestTracing(
      tracer: telemetry.tracer, isExporting: telemetry.exporter != nil)
    let server = HTTPServer(
      descriptor: try socket.takeDescriptor(), limits: Self.limits(options),
      eventLoopGroup: eventLoopGroup, logger: logger,
      onConnections: { metrics.connectionsChanged(by: $0) },
      onRefusal: { metrics.countMalformedRequest($0) },
      respond: { exchange in
        try await tracing.run(exchange.request.method, exchange.request.headers) {
          try await service.respond(to: exchange).map { Int($0.code) }
        }
      })
    var services = telemetry.exporter.map { [ServiceRunner.Entry($0)] } ?? []
    services.append(.init(store, name: "store"))
    if let tokens { services.append(.init(tokens)) }
    services += [.init(monitor), .init(server, name: "server")]
    runner = ServiceRunner(
      services, readiness: readiness, lameDuck: options.shutdown.lameDuck,
      grace: options.shutdown.gracePeriod, logger: logger)
    address = socket.address
    monitorAddress = monitor.address
    self.options = options
    self.logger = logger
  }

  /// Runs until SIGTERM or until a service fails.
  package func run() async throws {
    logger.notice(
      "Serving",
      metadata: [
        "address": "\(address)", "store": "\(options.store)",
        "monitor": "\(monitorAddress)",
      ])
    defer { if case .unix(let path) = address { unlink(path) } }
    try await runner.run()
  }

  private static func limits(_ options: ServingOptions) -> HTTPServerLimits {
    var limits = HTTPServerLimits()
    limits.idleTimeout = TimeAmount(options.idleTimeout)
    limits.progressTimeout = TimeAmount(Timeouts.request)
    limits.allowedMethods = KeyValueService.keyMethods
    // Most connections are idle, so allow for one open file per two connections. The store gets the
    // remaining 512 descriptors.
    limits.connections = min(
      options.maximumConnections, max(16, (OpenFiles.raiseLimit() - 512) * 2 / 3))
    return limits
  }
}
