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

/// The result of a heartbeat.
package enum HeartbeatResult: Sendable, Hashable {
  /// The caller holds the permit for ``PermitHolderStore/staleAfter``, counted from before the call.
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
