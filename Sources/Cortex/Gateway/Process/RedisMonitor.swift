import Core
import CoreMetrics
import Logging
import Metrics
import Redis
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Probes Redis, for the readiness check and the gauge `cortex_budgets_shared`.
final class RedisMonitor: Service {
  /// It has a command of each ACL category that a charge needs, but stores nothing.
  private static let probe = RedisScript(
    name: "probe",
    source: """
      redis.call('TIME')
      redis.call('SET', KEYS[1], '', 'XX')
      redis.call('ZADD', KEYS[1], 'XX', 0, '')
      redis.call('HMGET', KEYS[1], '')
      redis.call('PEXPIRE', KEYS[1], 1)
      """)

  private let client: RedisClient
  private let logger: Logger
  private let state = Mutex(RedisHealth())
  private let isShared = Gauge(label: "cortex_budgets_shared")

  init(client: RedisClient, logger: Logger) {
    self.client = client
    self.logger = logger
  }

  var readinessCheck: HealthCheck { HealthCheck("redis") { self.state.withLock { $0.health } } }

  func run() async throws {
    await cancelWhenGracefulShutdown {
      while !Task.isCancelled {
        await self.check()
        try? await Task.sleep(for: .seconds(1))
      }
    }
  }

  private func check() async {
    var failure: RedisError?
    do {
      _ = try await client.evaluate(Self.probe, keys: ["cortex:probe"], timeout: .seconds(2))
    } catch {
      if error.kind == .cancelled { return }
      failure = error
    }
    isShared.record(failure == nil ? 1 : 0)
    let change = state.withLock { [failure] state in
      let before = state.health
      state.record(failure, at: SystemTime().now)
      return state.health == before ? nil : state.health
    }
    guard case .unhealthy(let reason) = change else { return }
    logger.error("Not ready, because Redis cannot be used", metadata: ["reason": "\(reason)"])
  }
}
