import Core

/// Runs `body` for at most ``Timeouts/cleanup``, even if the calling task is cancelled.
func cleanUp(_ body: @escaping @Sendable () async throws -> Void) async -> Result<Void, any Error> {
  // An unstructured task does not inherit the cancellation.
  await Task { try await withDeadline(.now + Timeouts.cleanup, body) }.result
}
