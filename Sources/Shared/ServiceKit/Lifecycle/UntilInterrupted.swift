import UnixSignals

/// Runs `body` to its end, or until Ctrl-C or SIGTERM, which end a command that goes on for ever as it
/// should end.
package func untilInterrupted(_ body: @escaping @Sendable () async throws -> Void) async throws {
  // Before the body starts: an early signal must not be lost.
  let signals = await UnixSignalsSequence(trapping: .sigint, .sigterm)
  try await withThrowingTaskGroup(of: Void.self) { group in
    group.addTask { for await _ in signals { return } }
    group.addTask { try await body() }
    defer { group.cancelAll() }
    try await group.next()
  }
}
