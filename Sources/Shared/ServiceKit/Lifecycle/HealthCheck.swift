/// The result of a health check.
package enum Health: Hashable, Sendable {
  case healthy
  /// The reason appears in probe responses, so it must be one line without secrets.
  case unhealthy(String)

  package var isHealthy: Bool { self == .healthy }
}

/// A named liveness or readiness check.
package struct HealthCheck: Sendable {
  /// One word that prefixes the reason of a failure.
  package let name: String

  private let body: @Sendable () async -> Health

  /// Creates a check. `check` must return quickly and react to cancellation.
  package init(_ name: String, check: @escaping @Sendable () async -> Health) {
    self.name = name
    self.body = check
  }

  package func callAsFunction() async -> Health { await body() }

  /// Runs the checks in order and returns the first failure, prefixed with the check's name.
  static func all(_ checks: [HealthCheck]) async -> Health {
    for check in checks {
      if case .unhealthy(let reason) = await check() {
        return .unhealthy("\(check.name): \(reason)")
      }
    }
    return .healthy
  }
}
