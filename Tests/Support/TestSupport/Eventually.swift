import LocalServers

/// Polls `check` until it returns a value, and returns that value.
///
/// Use it for state that has no event to await.
///
/// - Parameter limit: The time after which the wait counts as a hang. It is not a speed limit.
/// - Throws: `LocalServersError` after `limit`, or the first error that `check` throws.
@discardableResult
package func eventually<Value: Sendable>(
  _ expectation: String, within limit: Duration = .seconds(120),
  _ check: @escaping @Sendable () async throws -> Value?
) async throws -> Value {
  try await withDeadline(limit, expectation) {
    var pause = Duration.milliseconds(20)
    while true {
      if let value = try await check() { return value }
      try await Task.sleep(for: pause)
      // Polling takes CPU time from the process that is awaited.
      pause = min(pause * 1.1, .milliseconds(250))
    }
  }
}

/// Polls `condition` until it is true.
///
/// - Throws: `LocalServersError` after two minutes, or the first error that `condition` throws.
package func waitUntil(
  _ expectation: String, _ condition: @escaping @Sendable () async throws -> Bool
) async throws {
  try await eventually(expectation) { try await condition() ? true : nil }
}
