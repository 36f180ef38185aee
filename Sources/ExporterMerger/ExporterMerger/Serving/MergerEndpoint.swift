import ExpositionFormats
import Gzip
package import HTTPServer
package import Logging
import NIOCore
import NIOHTTP1
import Synchronization

/// Serves `GET /healthz`, and `GET /metrics` with the merged metrics of all sources (the Prometheus
/// exporters that exporter-merger scrapes).
package final class MergerEndpoint: Sendable {
  /// Each scrape holds the bodies of all sources in memory.
  static let maximumConcurrentScrapes = 4

  private let merger: Merger
  private let timeout: ScrapeTimeout
  private let logger: Logger
  private let activeScrapes = Atomic<Int>(0)

  package init(_ merger: Merger, timeout: ScrapeTimeout, logger: Logger) {
    self.merger = merger
    self.timeout = timeout
    self.logger = logger
  }

  /// Serves `/metrics` and `/healthz`.
  ///
  /// - Throws: `HTTPServerError` if the response cannot be written, `GzipError` if compression
  ///   cannot start, or `CancellationError`.
  package func respond(_ exchange: HTTPExchange) async throws {
    let path = exchange.request.uri.prefix { $0 != "?" }
    guard exchange.request.method == .GET || exchange.request.method == .HEAD else {
      return try await text("only GET and HEAD are allowed\n", .methodNotAllowed, exchange)
    }
    switch path {
    case "/metrics": try await metrics(exchange)
    case "/healthz": try await text("OK\n", .ok, exchange)
    default: try await text("not found: the paths are /metrics and /healthz\n", .notFound, exchange)
    }
  }

  private func text(
    _ text: String, _ status: HTTPResponseStatus, _ exchange: HTTPExchange
  ) async throws {
    var head = HTTPServerResponseHead(status)
    head.add("content-type", "text/plain; charset=utf-8")
    if status == .methodNotAllowed { head.add("allow", "GET, HEAD") }
    try await exchange.respond(head, ByteBuffer(string: text))
  }

  private func metrics(_ exchange: HTTPExchange) async throws {
    defer { activeScrapes.subtract(1, ordering: .relaxed) }
    guard activeScrapes.add(1, ordering: .relaxed).newValue <= Self.maximumConcurrentScrapes else {
      logger.warning("Too many concurrent scrapes, request rejected")
      return try await text("too many concurrent scrapes\n", .serviceUnavailable, exchange)
    }
    let headers = exchange.request.headers
    let output = NegotiatedFormat(
      accept: Self.joinedHeader("accept", headers), userAgent: headers.first(name: "user-agent"))
    let usesGzip = Self.acceptsGzip(Self.joinedHeader("accept-encoding", headers))
    var head = HTTPServerResponseHead(.ok)
    head.add("content-type", output.contentType)
    head.add("vary", "accept, accept-encoding")
    if usesGzip { head.add("content-encoding", "gzip") }
    if exchange.request.method == .HEAD {
      try exchange.begin(head, length: nil)
      return try await exchange.finish()
    }
    let requested = headers.first(name: ScrapeTimeout.header)
    let end = ContinuousClock.now + timeout.responseTimeout(header: requested)
    let response = try await makeResponse(
      output, usesGzip: usesGzip, timeout: timeout.sourceTimeout(header: requested))
    try exchange.begin(head, length: nil)
    try await write(response, exchange, until: end)
  }

  /// Merging is CPU-bound, so it runs off the event loop.
  private func makeResponse(
    _ output: NegotiatedFormat, usesGzip: Bool, timeout: Duration
  ) async throws -> MergedResponse {
    try await withTaskExecutorPreference(globalConcurrentExecutor) {
      let plan = try await merger.merge(for: output, timeout: timeout)
      return MergedResponse(plan, output, gzip: usesGzip ? try GzipWriter() : nil)
    }
  }

  /// Writes each chunk while the next is encoded. The connection is closed at `end`, so that slow
  /// readers cannot use up the limit on concurrent scrapes.
  private func write(
    _ response: MergedResponse, _ exchange: HTTPExchange, until end: ContinuousClock.Instant
  ) async throws {
    let channel = exchange.channel
    try await withThrowingTaskGroup(of: ByteBuffer?.self) { group in
      group.addTask { [logger] in
        guard (try? await Task.sleep(until: end)) != nil else { return nil }
        logger.warning("Scraper too slow, response aborted")
        channel.close(promise: nil)
        return nil
      }
      group.addTask(executorPreference: globalConcurrentExecutor) { await response.next() }
      while let chunk = try await group.next() ?? nil {
        group.addTask(executorPreference: globalConcurrentExecutor) { await response.next() }
        try await exchange.write(chunk)
      }
      try await exchange.finish()
      group.cancelAll()
    }
  }

  private static func joinedHeader(_ name: String, _ headers: HTTPHeaders) -> String {
    headers[name].joined(separator: ",")
  }

  static func acceptsGzip(_ header: String) -> Bool {
    header.split(separator: ",").prefix(64).contains { entry in
      let parts = entry.split(separator: ";").map { part in
        part.filter { $0 != " " && $0 != "\t" }.lowercased()
      }
      guard parts.first == "gzip" || parts.first == "x-gzip" else { return false }
      let quality = parts.dropFirst().first { $0.hasPrefix("q=") }?.dropFirst(2)
      return quality.flatMap { Double($0) } != 0
    }
  }
}
