/// Keeps the counting semaphores that limit how many Pods run at once. Each key has `length`
/// permits: a queue of free ones, and a set of in-flight ones that Pods hold.
///
/// A permit is in flight from ``pop(_:length:ahead:as:lifetime:deadline:)`` until it is released or
/// reclaimed. Reconciliation reclaims a permit whose last heartbeat is older than ``staleAfter``.
/// Heartbeat ages use the store's clock and never a client's.
///
/// Deadlines are on the store's ``MonotonicTime``, as in ``LockStore``.
package protocol SemaphoreStore: CoordinationStore {
  /// How long after its last heartbeat a holder counts as dead.
  var staleAfter: Duration { get }

  /// Reclaims stale permits, then fills or trims the queue so that `length` permits exist, and
  /// stores the length. Live holders are never evicted, so a lowered length takes effect as they
  /// finish.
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
  ///   - lifetime: How long the permit lives without a heartbeat, at most ``staleAfter``.
  ///   - deadline: When the call fails at the latest.
  /// - Returns: The permit's token, or nil if none was available.
  func pop(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token?

  /// Joins the wait queue, or renews the waiter's entry for ``Waiter/lifetime``. Taking a permit
  /// does not remove the entry.
  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts)

  /// Removes a waiter from the wait queue.
  func leaveWaitQueue(_ key: NamespacedKey, _ waiter: Waiter, deadline: Duration)
    async throws(StoreError)

  /// Calls `onWakeup` when a permit may be available to this waiter, until the task is cancelled.
  ///
  /// A release just before this call also causes a wakeup. Wakeups can be spurious, and are lost if
  /// a connection fails, so waiters must also poll.
  func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void) async

  /// Returns the waiting Pods in arrival order. A long queue is truncated.
  func waiters(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Holder]

  /// Renews a permit and, if it is an unbound claim, binds it to `holder.podUID`, atomically.
  func heartbeat(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> HeartbeatResult

  /// Releases the permit if it is unbound or bound to this Pod. A second call does nothing.
  ///
  /// - Returns: False if there was nothing to release.
  func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool

  /// Schedules ``release(_:token:podUID:deadline:)`` and returns at once, even in a cancelled task.
  func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?)

  /// Reads a semaphore's counts without changing anything, and without listing its permits.
  func counts(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> SemaphoreCounts

  /// Reads one permit. Returns nil if it is not in flight.
  func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit?

  /// Returns all in-flight permits, oldest heartbeat first. It reads every one, so use it only for
  /// diagnostics and for a restarted sidecar.
  func permits(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Permit]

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

/// The result of a heartbeat.
package enum HeartbeatResult: Sendable, Hashable {
  /// The caller holds the permit for ``SemaphoreStore/staleAfter``, counted from before the call.
  case alive
  /// The permit was reclaimed or was never the caller's. The token will never be valid again.
  ///
  /// `overLength` is how long more than `length` Pods may have run because of this. It is zero if
  /// no other Pod took the permit that replaced it.
  case lost(overLength: Duration)
}

/// An in-flight permit.
package struct Permit: Sendable, Hashable {
  package let token: Token
  /// Nil if another implementation took the permit.
  package let holder: Holder?
  /// The time since the last heartbeat, or since the permit was taken.
  package let heartbeatAge: Duration

  package init(token: Token, holder: Holder?, heartbeatAge: Duration) {
    self.token = token
    self.holder = holder
    self.heartbeatAge = heartbeatAge
  }
}

/// The length, usage and cumulative counters of one semaphore.
package struct SemaphoreCounts: Sendable, Hashable {
  /// The most recently requested length, or nil if there has been none.
  package let length: Int?
  /// The number of free permits.
  package let free: Int
  /// The number of permits that have a holder, whether alive or stale.
  package let inFlight: Int
  /// The number of in-flight permits that the next reconciliation will reclaim.
  package let stale: Int
  /// The number of waiters.
  package let waiting: Int
  /// The permit with the oldest heartbeat. On etcd it is the one that was taken first.
  package let oldest: Permit?
  /// The total number of permits reclaimed from stale holders.
  package let reclaimed: Int
  /// The total number of reclaimed holders that turned out to be alive.
  package let lost: Int
  /// The total `overLength` time of those holders.
  package let overLength: Duration

  package init(
    length: Int?, free: Int, inFlight: Int, stale: Int, waiting: Int = 0, oldest: Permit?,
    reclaimed: Int, lost: Int, overLength: Duration
  ) {
    self.length = length
    self.free = free
    self.inFlight = inFlight
    self.stale = stale
    self.waiting = waiting
    self.oldest = oldest
    self.reclaimed = reclaimed
    self.lost = lost
    self.overLength = overLength
  }
}
