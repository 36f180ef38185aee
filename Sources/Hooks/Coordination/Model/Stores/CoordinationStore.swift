/// The health checks that lock stores and semaphore stores share. A store is a set of Kubernetes
/// Leases, Redis servers, an etcd cluster, or this process's memory.
package protocol CoordinationStore: RunnableStore {
  /// Succeeds if enough servers accept writes for the store to grant a lock or a permit.
  ///
  /// Changes no data.
  ///
  /// - Throws: ``StoreError``, which names each failing server and, if it responded, what to change.
  func check(deadline: Duration) async throws(StoreError)

  /// Returns the problems of every server, such as settings that lose data. Changes no data.
  func findings(deadline: Duration) async -> [StoreFinding]

  /// Returns the health of each server, in configuration order. Empty for an in-memory store.
  func members(deadline: Duration) async -> [StoreMember]
}

extension CoordinationStore {
  package func findings(deadline: Duration) async -> [StoreFinding] { [] }
  package func members(deadline: Duration) async -> [StoreMember] { [] }

  /// Runs a read of one key, and distinguishes a corrupt key from an unavailable store.
  ///
  /// A client with write access to some keys can store values that this module's Lua scripts
  /// reject. That must not hide the other keys from a listing.
  ///
  /// - Returns: A failure if only this key cannot be read.
  /// - Throws: ``StoreError`` if the whole store is unavailable or the task was cancelled.
  package func isolatingKeyFailure<Value: Sendable>(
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
