package import PodContract

/// The operations with which a Pod's sidecar acquires, keeps and releases a distributed lock. Locks
/// have TTLs, fencing tokens and wait queues.
///
/// Every call takes a deadline on the store's `TimeSource` and returns or throws ``StoreError``
/// by then. A lock that a failed call may have taken is released in the background. A lock that is
/// already taken is a result, whereas an unavailable store is an error.
///
/// A request that has failed can still take effect, at any later time. That is harmless, except for
/// a release. So never renew a token whose release you have requested, nor one that a failed call
/// acquired: release it, and acquire the lock again.
package protocol LockHolderStore: HolderStore {
  /// Acquires the lock if it is free and no earlier waiter is queued.
  ///
  /// - Parameters:
  ///   - key: The lock.
  ///   - holder: With a `podUID`, the lock is bound to that Pod at once. Without one it is a claim:
  ///     the webhook takes it before the Pod has a UID, and the first sidecar that presents the
  ///     token binds it to its Pod.
  ///   - ttl: How long the lock lives without a renewal.
  ///   - waiter: Joins the wait queue, or renews its entry for ``Waiter/lifetime``. Acquiring the
  ///     lock removes the entry. With nil, the caller does not queue and ranks behind all waiters.
  ///   - deadline: When the call fails at the latest.
  /// - Returns: The grant, or who holds the lock or is first in its wait queue. Each grant, also a claim,
  ///   makes its Pod the last holder, which ``Holder/firstGrantID`` is compared with in the same step.
  func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition

  /// Renews a lock and, if it is a claim, binds it to `holder.podUID`, atomically.
  ///
  /// - Parameters:
  ///   - key: The lock.
  ///   - grant: The token, and the last fencing token if it is known.
  ///   - holder: Replaces the stored description of the holder.
  ///   - ttl: How long the lock lives from now. It may be less than the time that is left.
  ///   - deadline: When the call fails at the latest.
  /// - Returns: The new grant, or the lock's owner if this token and Pod do not hold it.
  /// - Throws: ``StoreError`` if the outcome is unknown. The previous grant stays valid, unless
  ///   `ttl` would have shortened it.
  func renew(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal

  /// Reads a lock without changing anything.
  ///
  /// - Returns: No owner only if the lock is certainly not held. Evictions rely on that.
  /// - Throws: `StoreError` if the store cannot tell.
  func inspect(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> LockSnapshot
}

extension LockHolderStore {
  /// Acquires the lock without joining its wait queue.
  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await acquire(key, as: holder, ttl: ttl, waiter: nil, deadline: deadline)
  }
}
