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
  private let options: MergerOptions
  private let logger: Logger

  /// Checks the TLS files and binds the port, so that errors are reported before anything runs.
  package init(_ options: MergerOptions, logger: Logger) throws(FatalError) {
    for source in options.sources {
      do throws(ScrapeFailure) {
        try DefaultSourceReader.checkTLSFiles(of: source)
      } catch {
        throw FatalError(
          "cannot set up TLS for \(source.label): \(error.detail)", code: .certificates)
      }
    }
    self.options = options
    self.logger = logger
    socket = try ListenSocket(options.address, option: "address")
  }

  /// The bound address, with port 0 replaced by the port that the kernel chose.
  package var address: ListenAddress { socket.address }

  /// Serves until SIGTERM.
  ///
  /// - Throws: As `ServiceRunner.run()` does, or `FatalError` on a second call.
  package func run() async throws {
    let descriptor = try socket.takeDescriptor()
    let merger = Merger(
      options.sources, reader: DefaultSourceReader(),
      maximumBytes: options.maximumBodyBytes,
      budget: ByteBudget(limit: options.maximumTotalBytes),
      sourceLabel: options.sourceLabel,
      logger: logger)
    let endpoint = MergerEndpoint(
      merger, timeout: ScrapeTimeout(configured: options.timeout), logger: logger)
    var limits = HTTPServerLimits()
    limits.connections = 256
    // Concurrent scrapes are limited, so one whose client disconnects must end at once.
    limits.allowsHalfClosure = false
    let server = HTTPServer(
      descriptor: descriptor, limits: limits, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: logger, respond: endpoint.respond)
    logger.info(
      "Listening",
      metadata: ["address": "\(address)", "sources": "\(options.sources.count)"])
    let runner = ServiceRunner(
      [.init(server, name: "server")], lameDuck: options.shutdown.lameDuck,
      grace: options.shutdown.gracePeriod, logger: logger)
    try await runner.run()
  }
}
