/// What lock stores and semaphore stores share. A store is a set of Kubernetes
/// Leases, Redis servers, an etcd cluster, or this process's memory.
package protocol CoordinationStore: RunnableStore {
  var traits: StoreTraits { get }
  /// Reports each change. Nil if the store must be polled.
  var watch: (any LeaseWatch)? { get }
  /// What lets holders bypass the webhook's store API. Nil if sidecars always reach the store themselves.
  var directAccess: (any DirectLeaseAccess)? { get }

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
  package var traits: StoreTraits { .external }
  package var watch: (any LeaseWatch)? { nil }
  package var directAccess: (any DirectLeaseAccess)? { nil }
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
