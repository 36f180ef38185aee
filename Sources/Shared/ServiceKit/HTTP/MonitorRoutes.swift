import Core
import NIOHTTP1
package import Prometheus

/// Routes the GET and HEAD requests of a ``MonitorServer``, which serves health probes and metrics,
/// by path. Other methods get 405.
package struct MonitorRoutes: Sendable {
  /// Returns the response, or `nil` for 404.
  package typealias Handler = @Sendable (MonitorRequest) async -> MonitorResponse?

  private var exact: [String: Handler] = [:]
  private var prefixes: [(prefix: String, handler: Handler)] = []

  package init() {}

  /// Adds or replaces the handler for an exact path.
  package mutating func add(_ path: String, handler: @escaping Handler) { exact[path] = handler }

  /// Adds a handler for paths without an exact match. The longest prefix wins.
  package mutating func add(prefix: String, handler: @escaping Handler) {
    prefixes.removeAll { $0.prefix == prefix }
    prefixes.append((prefix, handler))
    prefixes.sort { $0.prefix.utf8.count > $1.prefix.utf8.count }
  }

  package func respond(to request: MonitorRequest) async -> MonitorResponse {
    guard request.method == .GET || request.method == .HEAD else {
      return .text(
        "only GET and HEAD are allowed", status: .methodNotAllowed,
        headers: ["Allow": "GET, HEAD"])
    }
    let handler =
      exact[request.path] ?? prefixes.first { request.path.hasPrefix($0.prefix) }?.handler
    return await handler?(request) ?? .text("not found", status: .notFound)
  }

  /// Adds `/healthz`, which always responds with 200.
  package mutating func addHealth() { add("/healthz") { _ in .text("ok") } }

  /// Adds `/readyz`: 200 while ready, else 503 and the reason.
  package mutating func addReadiness(_ readiness: Readiness) {
    add("/readyz") { _ in
      guard case .unhealthy(let reason) = await readiness.health() else { return .text("ok") }
      return .text(reason.oneLine(to: 500), status: .serviceUnavailable)
    }
  }

  /// Adds `/metrics` for Prometheus.
  ///
  /// - Parameters:
  ///   - registry: The metrics to expose.
  ///   - readiness: Exposed as `process_ready`, if not `nil`.
  ///   - refresh: Runs before each scrape, to update gauges.
  ///   - families: Returns additional metrics for each scrape.
  package mutating func addMetrics(
    _ registry: PrometheusRegistry, readiness: Readiness?,
    refresh: @escaping @Sendable () async -> Void = {},
    families: @escaping @Sendable () async -> [MetricFamily] = { [] }
  ) {
    add("/metrics") { _ in
      await refresh()
      var others = await families()
      if let readiness { others.append(await readiness.metricFamily()) }
      return MonitorResponse(
        contentType: ExpositionEncoder.contentType, body: registry.expose(with: others))
    }
  }
}
