import Core
import HTTPServer
package import Logging
import NIOPosix
package import ServiceKit
import ServiceLifecycle

/// Runs exporter-merger: an HTTP server that serves the metrics of several Prometheus exporters
/// (its sources) as one response.
package struct MergerProcess: Sendable {
  private let socket: ListenSocket
  private let configuration: MergerConfiguration
  private let logger: Logger

  /// Binds the port, so that a conflict is reported before anything runs.
  package init(_ configuration: MergerConfiguration, logger: Logger) throws(FatalError) {
    self.configuration = configuration
    self.logger = logger
    socket = try ListenSocket(.tcp(host: "", port: configuration.port), option: "port")
  }

  /// The bound address, with port 0 replaced by the port that the kernel chose.
  package var address: ListenAddress { socket.address }

  /// Serves until SIGTERM.
  package func run() async throws {
    guard let descriptor = socket.takeDescriptor() else {
      throw FatalError("the merger is already running", code: .serviceFailed)
    }
    let merger = Merger(
      configuration.sources, reader: DefaultSourceReader(),
      maximumBytes: configuration.maximumBodyBytes,
      budget: ByteBudget(limit: configuration.maximumTotalBytes),
      sourceLabel: configuration.sourceLabel,
      logger: logger)
    let endpoint = MergerEndpoint(
      merger, timeout: ScrapeTimeout(configured: configuration.timeout), logger: logger)
    var limits = HTTPServerLimits()
    limits.connections = 256
    // Concurrent scrapes are limited, so one whose client disconnects must end at once.
    limits.allowsHalfClosure = false
    limits.keepsAlive = configuration.keepsAlive
    let server = HTTPServer(
      descriptor: descriptor, limits: limits, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: logger, respond: endpoint.respond)
    logger.info(
      "Listening",
      metadata: ["address": "\(address)", "sources": "\(configuration.sources.count)"])
    let runner = ServiceRunner(
      [.init(server, name: "server")], lameDuck: configuration.lameDuck,
      grace: configuration.terminationGracePeriod, logger: logger)
    try await runner.run()
  }
}
