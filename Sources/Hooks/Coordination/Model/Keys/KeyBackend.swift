package import PodContract

/// What a ``LockStore`` and a ``SemaphoreStore`` have in common, so that no ``KeyStore`` translates it.
package protocol KeyBackend: HolderStore, CoordinationStore {
  /// Returns the held locks, or the semaphores that have free or in-flight permits, sorted. It scans the
  /// whole store.
  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey]
}
