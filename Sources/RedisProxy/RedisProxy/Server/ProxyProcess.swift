package import Logging
import NIOPosix
package import ServiceKit
import TLS

/// The services of the `redis-proxy` process: the proxy, the HTTP server for metrics and health
/// probes (the monitor), and certificate reloading.
package struct ProxyProcess: Sendable {
  private let runner: ServiceRunner
  /// Binds the client and monitor addresses.
  ///
  /// - Throws: `FatalError` if an address cannot be bound or a certificate cannot be loaded.
  package init(
    options: ProxyOptions, registry: PrometheusRegistry, logger: Logger
  ) async throws {
    var parts: [ServiceRunner.Entry] = []
    var certificates: ServingCertificates?
    if let directory = options.certificateDirectory {
      let loaded = try ServingCertificates(directory: directory, metrics: registry, logger: logger)
      parts.append(.init(loaded))
      certificates = loaded
    }
    let server = try await ProxyServer(
      options: options, certificates: certificates, logger: logger)
    let readiness = Readiness(checks: [server.readinessCheck])
    var routes = MonitorRoutes()
    routes.addHealth()
    routes.addReadiness(readiness)
    routes.addMetrics(
      registry, readiness: readiness, families: { await server.metricFamilies() })
    let monitor = try MonitorServer(
      name: "monitor", address: options.monitorAddress, option: "monitor-address",
      eventLoopGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1), logger: logger,
      respond: routes.respond)
    parts.append(.init(monitor))
    parts.append(.init(server))
    runner = ServiceRunner(
      parts, readiness: readiness, lameDuck: options.shutdown.lameDuck,
      grace: options.shutdown.gracePeriod, logger: logger)
  }

  /// Runs until a termination signal or cancellation.
  package func run() async throws { try await runner.run() }
}
