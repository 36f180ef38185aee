import NIOHTTP1
package import Prometheus

extension MonitorRoutes {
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
