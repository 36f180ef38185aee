import Core
package import HTTPClient
package import LLMProtocols
package import Logging
package import NIOCore
import NIOHTTP1
package import ServiceKit
import ServiceLifecycle
import Synchronization

/// Keeps the model catalog current, from a file or a URL. The last good copy outlasts any failure.
package final class CatalogSource: Service {
  private struct State {
    var catalog: ModelCatalog?
    var failure: String?
    var files = WatchedFiles()
  }

  private static let downloadInterval = Duration.seconds(3600)
  private static let downloadTimeout = Duration.seconds(60)

  private let location: String
  /// Nil for a file.
  private let server: (upstream: HTTPUpstream, path: String)?
  private let logger: Logger
  private let state = Mutex(State())

  /// Loads a file at once. A URL is loaded by ``run()``.
  ///
  /// - Throws: If the file is unreadable or invalid.
  package init(
    _ location: String, proxies: ProxyRules?, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) throws(FatalError) {
    self.location = location
    self.logger = logger
    do {
      server = try HTTPOrigin.parse(location).map { origin, path in
        var settings = HTTPUpstreamConfiguration(origin: origin)
        settings.proxy = proxies?.proxy(forHost: origin.host, port: origin.port)
        let upstream = try HTTPUpstream(configuration: settings, eventLoopGroup: eventLoopGroup)
        return (upstream, path.isEmpty ? "/" : path)
      }
      if server == nil { accept(try readFile()) }
    } catch {
      throw FatalError("the model catalog \(location) cannot be used: \(error)")
    }
  }

  /// Nil until the first download has succeeded.
  var catalog: ModelCatalog? { state.withLock { $0.catalog } }

  /// Why the latest attempt has failed; nil if it has succeeded.
  var failure: String? { state.withLock { $0.failure } }

  /// Fails until there is a catalog, so that a rollout does not replace replicas that have one.
  package var readinessCheck: HealthCheck {
    HealthCheck("catalog") {
      self.catalog == nil ? .unhealthy(self.failure ?? "it is being downloaded") : .healthy
    }
  }

  /// - Parameter names: See `Provider.catalogNames(of:)`.
  package func facts(for names: [String]) -> ModelFacts? { catalog?.facts(for: names) }

  package func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      var backoff = Backoff(.seconds(1) ... .seconds(60))
      while !Task.isCancelled {
        await refresh()
        let delay: Duration =
          server == nil
          ? .milliseconds(500) : failure == nil ? Self.downloadInterval : backoff.next()
        try? await Task.sleep(for: delay)
      }
    }
  }

  /// Downloads the catalog, or reads its file if that has changed.
  func refresh() async {
    guard server != nil || state.withLock({ $0.files }).hasChanged else { return }
    do {
      if let server {
        accept(
          try await withDeadline(.now + Self.downloadTimeout) { try await self.download(server) })
      } else {
        accept(try readFile())
      }
    } catch {
      let reason = "\(error)".oneLine(to: 200)
      guard !Task.isCancelled, state.withLock({ exchange(&$0.failure, with: reason) }) != reason
      else { return }
      logger.error(
        "The model catalog cannot be loaded, keeping its last good copy",
        metadata: ["location": "\(location)", "reason": "\(reason)"])
    }
  }

  private func accept(_ catalog: ModelCatalog) {
    state.withLock { state in
      state.catalog = catalog
      state.failure = nil
    }
    logger.info("Model catalog loaded", metadata: ["models": "\(catalog.pricedCount)"])
  }

  private func readFile() throws -> ModelCatalog {
    state.withLock { $0.files = WatchedFiles([location]) }
    return try ModelCatalog(parsing: SmallFile.read(location, limit: ModelCatalog.maximumBytes))
  }

  private func download(_ server: (upstream: HTTPUpstream, path: String)) async throws
    -> ModelCatalog
  {
    let response = try await server.upstream.send(HTTPUpstreamRequest(.GET, server.path))
    defer { response.close() }
    guard response.status == 200 else {
      throw ConfigurationError(problems: ["the server responded with status \(response.status)"])
    }
    let body = try await response.collect(upTo: ModelCatalog.maximumBytes)
    let downloaded = try ModelCatalog(parsing: Array(buffer: body))
    // Nobody reviews a download, and a mistake in it would close most models.
    guard 2 * downloaded.pricedCount >= catalog?.pricedCount ?? 0 else {
      throw ConfigurationError(problems: ["it has lost more than half of its models"])
    }
    return downloaded
  }
}
