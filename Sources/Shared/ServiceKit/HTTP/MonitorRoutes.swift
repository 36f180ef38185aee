import NIOHTTP1
package import Prometheus

/// Which handler answers which path of a ``MonitorServer``.
package struct MonitorRoutes: Sendable {
  /// Answers a request, or says with `nil` that there is nothing under its path.
  package typealias Handler = @Sendable (MonitorRequest) async -> MonitorResponse?

  private var exact: [String: Handler] = [:]
  private var prefixes: [(prefix: String, handler: Handler)] = []

  package init() {}

  /// Answers exactly this path; a second handler for a path replaces the first.
  package mutating func add(_ path: String, handler: @escaping Handler) { exact[path] = handler }

  /// Answers every path that starts like this and has no handler of its own; the longest prefix
  /// wins.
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

  /// Adds `/healthz`: 200 while all checks are healthy, else 503 and the first reason.
  ///
  /// - Parameter checks: what only a restart mends; often nothing.
  package mutating func addHealth(_ checks: [HealthCheck] = []) {
    add("/healthz") { _ in Self.response(await HealthCheck.all(checks)) }
  }

  /// Adds `/readyz`: 200 while ready, else 503 and the reason.
  package mutating func addReadiness(_ readiness: Readiness) {
    add("/readyz") { _ in Self.response(await readiness.health()) }
  }

  /// Adds `/metrics` for Prometheus.
  ///
  /// - Parameters:
  ///   - readiness: what `/readyz` says, for those who see no probes; `nil`: there is no such path.
  ///   - refresh: records what is only known when somebody looks.
  ///   - families: metrics that are made for each scrape, beside those of the registry.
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

  private static func response(_ health: Health) -> MonitorResponse {
    switch health {
    case .healthy: .text("ok")
    case .unhealthy(let reason):
      .text(OneLine.text(of: reason, limit: 500), status: .serviceUnavailable)
    }
  }
}
