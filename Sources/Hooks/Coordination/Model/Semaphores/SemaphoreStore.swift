package import PodContract

/// Keeps counting semaphores. It adds what the controllers and the status commands need to the
/// operations of a holder.
package protocol SemaphoreStore: PermitHolderStore, CoordinationStore {
  /// Returns the waiting Pods in arrival order. A long queue is truncated.
  func waiters(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Holder]

  /// Returns the holders of all permits, for callers that poll. They may be a few seconds out of
  /// date.
  func recentHolders(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Holder]

  /// Returns all keys that have free or in-flight permits, sorted. It scans the whole store.
  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey]
}

extension SemaphoreStore {
  package func recentHolders(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Holder] {
    try await permits(key, deadline: deadline).compactMap(\.holder)
  }
}
