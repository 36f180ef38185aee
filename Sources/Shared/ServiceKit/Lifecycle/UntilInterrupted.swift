import UnixSignals

/// Runs `body` until it returns or SIGINT or SIGTERM arrives. A signal cancels it and is not an
/// error.
///
/// - Throws: The error that `body` throws before a signal arrives.
package func untilInterrupted(_ body: @escaping @Sendable () async throws -> Void) async throws {
  // Trap signals first, so that an early one is not lost.
  let signals = await UnixSignalsSequence(trapping: .sigint, .sigterm)
  try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { for await _ in signals { return } }
    group.addTask { try await body() }
    defer { group.cancelAll() }
    try await group.next()
  }
}
