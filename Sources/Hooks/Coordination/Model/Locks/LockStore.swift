package import PodContract

/// Keeps distributed locks. It adds what admission, the controllers and the status commands need to
/// the operations of a holder.
package protocol LockStore: LockHolderStore, CoordinationStore {
  /// Schedules a release and returns at once, even in a cancelled task. If the release fails, the
  /// lock expires by itself.
  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Joins the wait queue, or renews the waiter's entry, without acquiring the lock. So a place at the
  /// front keeps a free lock for the sidecar that waits with the same ``Waiter/id``.
  ///
  /// - Returns: The waiter's position, and whether the lock was free at that moment.
  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, isFree: Bool)

  /// Returns the lock's holder, for callers that poll. It may be a few seconds out of date.
  ///
  /// - Returns: Nil if the lock is free, or another implementation holds it.
  func recentHolder(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> Holder?

  /// Returns all locked keys, sorted. It scans the whole store, so use it only for diagnostics.
  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey]
}

extension LockStore {
  package func recentHolder(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> Holder? {
    try await inspect(key, deadline: deadline).owner?.record.holder
  }
}
