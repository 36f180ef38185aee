package import Core

/// Runs a health check at most once per interval, and never concurrently.
///
/// While a check is running, other callers get the previous result until that is too stale. A check
/// that hangs therefore turns unhealthy and does not pile up calls.
package actor CachedCheck {
  private let check: HealthCheck
  private let interval: Duration
  private let maximumStaleness: Duration
  private let time: any TimeSource

  private var cached: (health: Health, at: Duration)?
  private var isChecking = false

  /// - Parameters:
  ///   - check: The check to cache.
  ///   - interval: How long a result is fresh.
  ///   - maximumStaleness: How much longer it is served while a new check is running.
  ///   - time: The clock.
  package init(
    _ check: HealthCheck, interval: Duration = .seconds(1),
    maximumStaleness: Duration = .seconds(5),
    time: any TimeSource = SystemTime()
  ) {
    self.check = check
    self.interval = interval
    self.maximumStaleness = maximumStaleness
    self.time = time
  }

  /// The cached check, under the original name.
  package nonisolated var healthCheck: HealthCheck {
    HealthCheck(check.name) { await self.health() }
  }

  package func health() async -> Health {
    let start = time.now
    if let cached, start - cached.at < interval { return cached.health }
    if isChecking {
      if let cached, start - cached.at < interval + maximumStaleness { return cached.health }
      return .unhealthy("no result yet")
    }
    isChecking = true
    defer { isChecking = false }
    let health = await check()
    // The result of a cancelled check says nothing about the dependency.
    if !Task.isCancelled { cached = (health, time.now) }
    return health
  }
}
