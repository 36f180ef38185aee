/// An operation did not finish before its deadline.
package struct DeadlineExceededError: Error {
  package init() {}
}

/// Like ``TimeSource/withDeadline(_:_:)``, on the system's clock.
///
/// - Throws: `DeadlineExceededError`, or the error that `body` throws.
package func withDeadline<Result: Sendable>(
  _ deadline: ContinuousClock.Instant,
  _ body: @escaping @Sendable () async throws -> Result
) async throws -> Result {
  try await SystemTime().withDeadline(SystemTime.instant(deadline), body)
}

extension TimeSource {
  /// Runs `body`, and cancels it at the instant `deadline`. It returns only after `body` has ended.
  ///
  /// - Throws: ``DeadlineExceededError``, or the error that `body` throws.
  package func withDeadline<Result: Sendable>(
    _ deadline: Duration, _ body: @escaping @Sendable () async throws -> Result
  ) async throws -> Result {
    try await withThrowingTaskGroup(of: Result.self) { group in
      group.addTask { try await body() }
      group.addTask {
        try await sleep(until: deadline)
        throw DeadlineExceededError()
      }
      defer { group.cancelAll() }
      guard let result = try await group.next() else { throw CancellationError() }
      return result
    }
  }
}
