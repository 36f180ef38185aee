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
