import Core
import CoreMetrics
import Logging
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Periodically checks that a browser responds, and measures the memory of all browsers.
final class BrowserHealthCheck: Service, CustomStringConvertible {
  private static let interval = Duration.seconds(2)
  private static let timeout = Duration.seconds(40)
  /// The number of health checks per memory measurement.
  private static let roundsPerMeasurement = 5

  private let pool: BrowserPool
  private let metrics: BrowserMetrics
  private let state = Mutex(Health.unhealthy("no browser has responded yet"))

  init(_ pool: BrowserPool, _ metrics: BrowserMetrics) {
    self.pool = pool
    self.metrics = metrics
  }

  var description: String { "browser check" }

  /// Reports the latest result.
  var check: HealthCheck { HealthCheck("browser") { [self] in state.withLock { $0 } } }

  func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      var round = 0
      repeat {
        let health = await probe()
        if Task.isCancelled { return }
        state.withLock { $0 = health }
        if round.isMultiple(of: Self.roundsPerMeasurement) { measure() }
        round += 1
      } while (try? await Task.sleep(for: max(Self.interval, pool.retryDelay))) != nil
    }
  }

  private func probe() async -> Health {
    // Do not launch a browser only to confirm a healthy state.
    if pool.running.isEmpty, state.withLock({ $0.isHealthy }) { return .healthy }
    do {
      try await withDeadline(.now + Self.timeout) { [pool] in
        try await pool.withAnyBrowser { control in _ = try await control.version() }
      }
      return .healthy
    } catch is DeadlineExceededError {
      return .unhealthy("no response within \(Self.timeout.text)")
    } catch {
      return .unhealthy("\(error)")
    }
  }

  private func measure() {
    let bytes = pool.running.reduce(0) { $0 + $1.memory() }
    metrics.memory.record(bytes)
  }
}
