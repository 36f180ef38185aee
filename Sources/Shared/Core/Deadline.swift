/// An operation did not finish before its deadline.
package struct DeadlineExceededError: Error {
  package init() {}
}

/// Runs `body`, and cancels it at the deadline. It returns only after `body` has ended.
///
/// - Throws: ``DeadlineExceededError``, or the error that `body` throws.
package func withDeadline<Result: Sendable>(
  _ deadline: ContinuousClock.Instant,
  _ body: @escaping @Sendable () async throws -> Result
) async throws -> Result {
  try await withThrowingTaskGroup(of: Result.self) { group in
    group.addTask { try await body() }
    group.addTask {
      try await Task.sleep(until: deadline, clock: .continuous)
      throw DeadlineExceededError()
    }
    defer { group.cancelAll() }
    guard let result = try await group.next() else { throw CancellationError() }
    return result
  }
}
