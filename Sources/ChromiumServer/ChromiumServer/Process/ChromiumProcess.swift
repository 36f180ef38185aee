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
  private let services: [ServiceRunner.Entry]
  private let readiness: Readiness
  private let configuration: ChromiumConfiguration
  private let logger: Logger

  /// The end of the grace period that is reserved for stopping browsers.
  private static let shutdownMargin = Duration.seconds(3)

  /// Binds the addresses, reads the configured files, and cleans up after a previous run.
  package init(
    configuration: ChromiumConfiguration, eventLoopGroup: any EventLoopGroup,
    telemetry: Telemetry
  ) async throws {
    let logger = telemetry.logger
    let limits = Observed(configuration.limits)
    let limitsFile = try Self.limitsFile(configuration, limits, logger)
    let tokens = try configuration.tokenFile.map { path throws(FatalError) in
      try ReloadingFile(
        "tokens file", path: path, limit: TokenList.maximumBytes, logger: logger,
        parse: { try TokenList(parsing: $0) })
    }
    let directory = try DataDirectory(configuration.dataDirectory)
    let socket = try ListenSocket(configuration.address, option: "address")
    let browserMetrics = BrowserMetrics()
    let survivors = await directory.clean()

    let proxy = try await Self.proxy(configuration, eventLoopGroup, logger)
    let reaper = OrphanReaper()
    let command = ChromiumCommand(
      executable: configuration.chromium,
      network: proxy.map { .filtered(port: $0.port) }
        ?? configuration.proxyServer.map { .proxy($0) } ?? .direct,
      isSandboxed: configuration.isSandboxed)
    let pool = BrowserPool(
      Browser.LaunchConfiguration(
        command: command, directory: directory, reaper: reaper, eventLoopGroup: eventLoopGroup),
      prewarm: configuration.prewarm, leaked: survivors, metrics: browserMetrics, logger: logger)
    let sessionMetrics = SessionMetrics()
    let sessions = SessionManager(
      limits: limits, pool: pool, isolation: configuration.isolation,
      maximumCommandBytes: configuration.maximumCommandMiB << 20, metrics: sessionMetrics,
      logger: logger)
    let check = BrowserHealthCheck(pool, browserMetrics)
    let readiness = Readiness(checks: [check.check])
    var routes = MonitorRoutes()
    routes.addMetrics(telemetry.registry, readiness: readiness)
    routes.addHealth()
    routes.addReadiness(readiness)
    let monitor = try MonitorServer(
      name: "monitor", address: configuration.monitorAddress, option: "monitor-address",
      logger: logger, respond: routes.respond)
    let service = ChromiumService(
      sessions: sessions, pool: pool, description: ProtocolDescription(pool, on: eventLoopGroup),
      tokens: tokens,
      rules: CommandPolicy(
        allowsAnyNetwork: configuration.allowsPrivateNetworks,
        sharedDirectory: configuration.sharedDirectory.map { SharedDirectory(path: $0) }),
      trustsForwarded: configuration.trustsForwarded,
      hasSessionPerIP: configuration.hasSessionPerIP, authority: "\(socket.address)",
      metrics: sessionMetrics, logger: logger)
    guard let descriptor = socket.takeDescriptor() else {
      throw FatalError("\(socket.address) is already being served", code: .serviceFailed)
    }
    let server = HTTPServer(
      descriptor: descriptor, limits: Self.serverLimits, eventLoopGroup: eventLoopGroup,
      logger: logger, respond: service.respond)

    var services: [ServiceRunner.Entry] = [.init(reaper)]
    if let proxy { services.append(.init(proxy, name: "filtering proxy")) }
    if let tokens { services.append(.init(tokens)) }
    if let limitsFile { services.append(.init(limitsFile)) }
    services.append(
      .init(
        ReloadOnSignal {
          tokens?.refresh()
          limitsFile?.refresh()
        }))
    services += [.init(monitor), .init(pool), .init(check), .init(sessions)]
    services.append(
      .init(
        DrainingServer(
          server: server, sessions: sessions,
          timeout: max(.zero, configuration.gracePeriod - Self.shutdownMargin))))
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
        "isolation": "\(configuration.isolation.rawValue)",
      ])
    try await ServiceRunner(
      services, readiness: readiness, lameDuck: configuration.lameDuck,
      grace: configuration.gracePeriod, logger: logger
    ).run()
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

  private static func limitsFile(
    _ configuration: ChromiumConfiguration, _ limits: Observed<SessionLimits>, _ logger: Logger
  ) throws(FatalError) -> ReloadingFile<SessionLimits>? {
    guard let path = configuration.limitsFile else { return nil }
    let base = configuration.limits
    let file = try ReloadingFile(
      "limits file", path: path, limit: LimitsFile.maximumBytes, logger: logger,
      onChange: { new in limits.update { $0 = new } },
      parse: { try LimitsFile.parse($0, base: base) })
    limits.update { $0 = file.value }
    return file
  }

  /// Starts the filtering proxy. Returns nil if private networks are allowed.
  private static func proxy(
    _ configuration: ChromiumConfiguration, _ group: any EventLoopGroup, _ logger: Logger
  ) async throws -> FilteringProxy? {
    guard !configuration.allowsPrivateNetworks else { return nil }
    let refused = Counter(label: "chromium_refused_connections_total")
    var settings = FilteringProxy.Configuration()
    settings.lookup = GuardedResolver(
      addressGuard: AddressGuard().blocking(
        configuration.blockedNetworks, as: "blocked by --block-networks"))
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
