import Core
import HTTPServer
import Logging
import Metrics
package import NIOCore
package import ServiceKit
import ServiceLifecycle

/// Assembles and runs the server: the browser pool, the filtering proxy, sessions and listeners.
package struct ChromiumProcess: Sendable {
  /// The bound address, with the actual port if port 0 was requested.
  package let address: ListenAddress
  package let monitorAddress: ListenAddress
  private let runner: ServiceRunner
  private let logger: Logger

  /// The end of the grace period that is reserved for stopping browsers.
  private static let shutdownMargin = Duration.seconds(3)

  /// Binds the addresses, reads the token file, and cleans up after a previous run.
  ///
  /// - Throws: `FatalError` if an address, the token file or the data directory is unusable, or
  ///   NIO's error if the filtering proxy cannot listen.
  package init(
    options: ChromiumOptions, eventLoopGroup: any EventLoopGroup,
    telemetry: Telemetry
  ) async throws {
    let logger = telemetry.logger
    let tokens = try options.tokenFile.map { path throws(FatalError) in
      try ReloadingFile(
        "tokens file", path: path, limit: TokenList.maximumBytes, logger: logger,
        parse: { try TokenList(parsing: $0) })
    }
    let directory = try DataDirectory(options.dataDirectory)
    let socket = try ListenSocket(options.address, option: "address")
    let browserMetrics = BrowserMetrics()
    let survivors = await directory.clean()

    let proxy = try await Self.proxy(options, eventLoopGroup, logger)
    let reaper = OrphanReaper()
    let command = ChromiumCommand(
      executable: options.chromium,
      network: proxy.map { .filtered(port: $0.port) }
        ?? options.proxyServer.map { .proxy($0) } ?? .direct,
      isSandboxed: options.isSandboxed)
    let pool = BrowserPool(
      Browser.LaunchConfiguration(
        command: command, directory: directory, reaper: reaper, eventLoopGroup: eventLoopGroup),
      prewarm: options.prewarm, leaked: survivors, metrics: browserMetrics, logger: logger)
    let sessionMetrics = SessionMetrics()
    let sessions = SessionManager(
      limits: options.limits, pool: pool, maximumCommandBytes: options.maximumCommandBytes,
      metrics: sessionMetrics, logger: logger)
    let check = BrowserHealthCheck(pool, browserMetrics)
    let readiness = Readiness(checks: [check.check])
    var routes = MonitorRoutes()
    routes.addMetrics(telemetry.registry, readiness: readiness)
    routes.addHealth()
    routes.addReadiness(readiness)
    let monitor = try MonitorServer(
      name: "monitor", address: options.monitorAddress, option: "monitor-address",
      logger: logger, respond: routes.respond)
    let service = ChromiumService(
      sessions: sessions, pool: pool, description: ProtocolDescription(pool, on: eventLoopGroup),
      tokens: tokens,
      rules: CommandPolicy(
        proxy: proxy,
        sharedDirectory: options.sharedDirectory.map { SharedDirectory(path: $0) }),
      trustsForwarded: options.trustsForwarded, authority: "\(socket.address)",
      metrics: sessionMetrics, logger: logger)
    let descriptor = try socket.takeDescriptor()
    let server = HTTPServer(
      descriptor: descriptor, limits: Self.serverLimits, eventLoopGroup: eventLoopGroup,
      logger: logger, respond: service.respond)

    var services: [ServiceRunner.Entry] = [.init(reaper)]
    if let proxy { services.append(.init(proxy, name: "filtering proxy")) }
    if let tokens { services.append(.init(tokens)) }
    services += [.init(monitor), .init(pool), .init(check), .init(sessions)]
    services.append(
      .init(
        DrainingServer(
          server: server, sessions: sessions,
          timeout: max(.zero, options.gracePeriod - Self.shutdownMargin))))
    runner = ServiceRunner(
      services, readiness: readiness, lameDuck: options.lameDuck,
      grace: options.gracePeriod, logger: logger)
    address = socket.address
    monitorAddress = monitor.address
    self.logger = logger
  }

  /// Runs until SIGTERM or until a service fails.
  ///
  /// - Throws: As `ServiceRunner.run()` does.
  package func run() async throws {
    logger.notice("Serving", metadata: ["address": "\(address)", "monitor": "\(monitorAddress)"])
    try await runner.run()
  }

  private static var serverLimits: HTTPServerLimits {
    var limits = HTTPServerLimits()
    // Each client also needs descriptors for its browser connection and for proxied requests.
    limits.connections = min(4096, max(16, (OpenFiles.raiseLimit() - 256) / 4))
    limits.headBytes = 16 * 1024
    limits.headTimeout = .seconds(10)
    limits.bufferedBytes = 512 * 1024
    // Chromium accepts them, and nodriver sends them.
    limits.acceptsLowercaseMethods = true
    return limits
  }

  /// Starts the filtering proxy. Returns nil if private networks are allowed.
  private static func proxy(
    _ options: ChromiumOptions, _ group: any EventLoopGroup, _ logger: Logger
  ) async throws -> FilteringProxy? {
    guard !options.allowsPrivateNetworks else { return nil }
    let refused = Counter(label: "chromium_refused_connections_total")
    var settings = FilteringProxy.Configuration()
    func lookup(allowing allowed: [AddressRange]) -> GuardedResolver {
      GuardedResolver(
        addressGuard: AddressGuard(allowed: allowed).blocking(
          options.blockedNetworks, as: "blocked by --block-networks"))
    }
    settings.lookup = lookup(allowing: [])
    settings.contextProxyLookup = lookup(allowing: options.allowedProxyNetworks)
    return try await FilteringProxy(settings, eventLoopGroup: group, logger: logger) { event in
      switch event {
      case .refused(let destination, let reason):
        refused.increment()
        logger.info(
          "Blocked a connection from a page",
          metadata: ["destination": "\(destination)", "reason": "\(reason)"])
      case .connected, .failed: break
      }
    }
  }
}
