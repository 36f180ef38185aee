import Core
import Prometheus
import Synchronization

/// Whether a process should receive traffic.
///
/// It is ready while all its checks are healthy and it is not stopping. Stopping is permanent.
package final class Readiness: Sendable {
  private let checks: [HealthCheck]
  private let isStopped = Atomic(false)

  package init(checks: [HealthCheck] = []) { self.checks = checks }

  /// Makes the process permanently unready.
  package func stop() { isStopped.store(true, ordering: .relaxed) }

  /// Whether ``stop()`` was called.
  package var isStopping: Bool { isStopped.load(ordering: .relaxed) }

  /// Runs the checks in order until one fails.
  package func health() async -> Health {
    if isStopping { return .unhealthy("shutting down") }
    return await HealthCheck.all(checks)
  }

  /// Returns the `process_ready` gauge.
  ///
  /// - Parameter timeout: A slower check counts as not ready. A dependency that hangs must not fail
  ///   the scrape, which is most needed then.
  func metricFamily(timeout: Duration = .seconds(2)) async -> MetricFamily {
    let health = try? await withDeadline(.now + timeout) { await self.health() }
    let name = MetricName(sanitizing: "process_ready")
    return MetricFamily(
      name, .gauge, help: "1 while the process is ready, as reported by /readyz.",
      samples: [Sample(name, value: health == .healthy ? 1 : 0)])
  }
}
