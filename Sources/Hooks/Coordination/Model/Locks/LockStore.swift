package import PodContract

/// Keeps distributed locks. It adds what admission, the controllers and the status commands need to
/// the operations of a holder.
package protocol LockStore: LockHolderStore, KeyBackend {
  /// Acquires the lock for a Pod that is being admitted, without joining its wait queue.
  func claim(_ key: NamespacedKey, as holder: Holder, _ terms: ClaimTerms, deadline: Duration)
    async throws(StoreError) -> LockAcquisition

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

  /// Reads a lock as it was a few seconds ago or later, for callers that poll.
  func inspectRecent(_ key: NamespacedKey, deadline: Duration) async throws(StoreError)
    -> LockSnapshot

  /// Whether a lock was held when the store's watch last reported, or else now. With a watch, this never
  /// sends a request.
  func wasHeld(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> Bool

  /// The holder, if it may keep its lock without the store API's renewals, as the watch last showed
  /// it: it has tokens for the API server, or a witness. This sends no request.
  func directRenewer(of key: NamespacedKey) -> Holder?

  /// Ends the direct renewals and the promises of the lock, if this Pod holds it. It stays until it expires.
  func revokeCredentials(_ key: NamespacedKey, podUID: String, deadline: Duration)
    async throws(StoreError)
}

extension LockStore {
  package func claim(
    _ key: NamespacedKey, as holder: Holder, _ terms: ClaimTerms, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await acquire(key, as: holder, ttl: terms.lifetime, deadline: deadline)
  }

  package func inspectRecent(_ key: NamespacedKey, deadline: Duration) async throws(StoreError)
    -> LockSnapshot
  {
    try await inspect(key, deadline: deadline)
  }

  package func wasHeld(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> Bool {
    try await inspect(key, deadline: deadline).owner != nil
  }

  package func directRenewer(of key: NamespacedKey) -> Holder? { nil }
  package func revokeCredentials(_ key: NamespacedKey, podUID: String, deadline: Duration) {}
}
