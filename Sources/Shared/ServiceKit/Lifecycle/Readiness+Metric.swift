import Core
import Prometheus

extension Readiness {
  /// What a readiness probe would be told now: `process_ready`.
  ///
  /// - Parameter patience: how long a probe waits; whoever does not answer by then is not ready. A
  ///   store that hangs must not cost the scrape, which is needed just then.
  func metricFamily(patience: Duration = .seconds(2)) async -> MetricFamily {
    let health = try? await withDeadline(.now + patience) { await self.health() }
    let name = MetricName(sanitizing: "process_ready")
    return MetricFamily(
      name, .gauge, help: "1 while the process takes work, as /readyz says.",
      samples: [Sample(name, value: health == .healthy ? 1 : 0)])
  }
}
