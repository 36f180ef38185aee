package import PodContract

/// The operations with which a Pod's sidecar acquires, keeps and releases a permit of a counting
/// semaphore. Each key has `length` permits: a queue of free ones, and a set of in-flight ones that
/// Pods hold.
///
/// A permit is in flight from ``acquire(_:length:ahead:as:lifetime:deadline:)`` until it is released or
/// reclaimed. Reconciliation reclaims a permit whose last renewal is older than ``staleAfter``.
/// Renewal ages use the store's clock and never a client's.
///
/// Deadlines are on the store's `TimeSource`, and errors are as in ``LockHolderStore``.
package protocol PermitHolderStore: HolderStore {
  /// How long after its last renewal a holder counts as dead.
  var staleAfter: Duration { get }

  /// Reclaims stale permits, then fills or trims the queue so that `length` permits exist, and
  /// stores the length. Live holders are never evicted, so a lowered length takes effect as they
  /// finish.
  ///
  /// - Returns: The counts afterwards. Their length is lower if the store cannot keep that many.
  func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts

  /// Takes a free permit, unless `length` are in flight or earlier waiters need all the free ones.
  ///
  /// - Parameters:
  ///   - key: The semaphore.
  ///   - length: The maximum number of permits in flight.
  ///   - ahead: The number of waiters ahead of the caller, or nil to rank behind all of them.
  ///   - holder: With a `podUID`, the permit is bound to that Pod at once. Without one it is a
  ///     claim: the webhook takes it before the Pod has a UID, and the first sidecar that presents
  ///     the token binds it to its Pod.
  ///   - lifetime: How long the permit lives without a renewal, at most ``staleAfter``.
  ///   - deadline: When the call fails at the latest.
  /// - Returns: The permit's token, or nil if none was available.
  func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token?

  /// Joins the wait queue, or renews the waiter's entry for ``Waiter/lifetime``. Taking a permit
  /// does not remove the entry.
  ///
  /// - Returns: The waiter's position, and the counts at that moment.
  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts)

  /// Renews a permit and, if it is a claim, binds it to `holder.podUID`, atomically.
  ///
  /// - Returns: Whether the caller still holds the permit.
  /// - Throws: ``StoreError`` if the outcome is unknown. Repeating the call is safe.
  func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal

  /// Schedules a release and returns at once, even in a cancelled task.
  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Reads a semaphore's counts without changing anything, and without listing its permits.
  func counts(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> SemaphoreCounts

  /// Reads one permit.
  ///
  /// - Returns: Nil if it is not in flight.
  func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit?

  /// Returns all in-flight permits, oldest renewal first. It reads every one, so use it only for
  /// diagnostics and for a restarted sidecar. The store API returns only the calling Pod's.
  func permits(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Permit]
}

extension PermitHolderStore {
  /// Reads all in-flight permits, or only the one with `token`.
  ///
  /// - Throws: ``StoreError`` if the store cannot tell by the deadline.
  package func permits(_ key: NamespacedKey, token: Token?, deadline: Duration)
    async throws(StoreError) -> [Permit]
  {
    guard let token else { return try await permits(key, deadline: deadline) }
    return try await permit(key, token: token, deadline: deadline).map { [$0] } ?? []
  }
}
