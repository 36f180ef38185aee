extension CoordinationStore {
  /// Reads one key of many.
  ///
  /// Whoever may write the values of some keys can write there what no script understands. That must
  /// not hide the keys of others.
  ///
  /// - Returns: a failure if the store is well but for this key.
  /// - Throws: if the store as a whole does not answer.
  package func reading<Value: Sendable>(
    deadline: Duration, _ body: () async throws(StoreError) -> Value
  ) async throws(StoreError) -> Result<Value, StoreError> {
    do throws(StoreError) {
      return .success(try await body())
    } catch {
      if error.kind == .cancelled { throw error }
      try await check(deadline: deadline)
      return .failure(error)
    }
  }
}
