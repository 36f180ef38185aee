import Core

/// Runs `body` to its end even if the calling task is cancelled. It must have its own deadline.
func withoutCancellation<Value: Sendable>(
  _ body: @escaping @Sendable () async throws(ObjectStoreError) -> Value
) async -> Result<Value, ObjectStoreError> {
  // An unstructured task does not inherit the cancellation.
  await Task { () async -> Result<Value, ObjectStoreError> in
    do throws(ObjectStoreError) {
      return .success(try await body())
    } catch {
      return .failure(error)
    }
  }.value
}

/// Runs `body` for at most ``Timeouts/cleanup``, even if the calling task is cancelled.
func cleanUp(_ body: @escaping @Sendable () async throws -> Void) async -> Result<Void, any Error> {
  await Task { try await withDeadline(.now + Timeouts.cleanup, body) }.result
}
