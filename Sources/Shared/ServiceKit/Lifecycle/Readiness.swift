import Core
import Prometheus
import Synchronization

/// Whether a process should receive traffic.
///
/// It is ready while all its checks are healthy and it is not stopping. Stopping is permanent.
package final class Readiness: Sendable {
  private struct State {
    var isStopping = false
    var checks: [HealthCheck] = []
  }

  private let state: Mutex<State>

  package init(checks: [HealthCheck] = []) { state = Mutex(State(checks: checks)) }

  /// Adds a check that must be healthy.
  package func require(_ check: HealthCheck) { state.withLock { $0.checks.append(check) } }

  /// Makes the process permanently unready.
  package func stop() { state.withLock { $0.isStopping = true } }

  /// Whether ``stop()`` was called.
  package var isStopping: Bool { state.withLock { $0.isStopping } }

  /// Runs the checks in order until one fails.
  package func health() async -> Health {
    let (isStopping, checks) = state.withLock { ($0.isStopping, $0.checks) }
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
