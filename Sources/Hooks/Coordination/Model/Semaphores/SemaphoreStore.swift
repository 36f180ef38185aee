package import PodContract

/// Keeps counting semaphores. It adds what the controllers and the status commands need to the
/// operations of a holder.
package protocol SemaphoreStore: PermitHolderStore, KeyBackend {
  /// Nil if notices must be kept as locks.
  var noticeBoard: (any NoticeBoard)? { get }

  /// Returns the waiting Pods in arrival order. A long queue is truncated.
  func waiters(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Holder]

  /// Reads the permits, the waiters and the counts.
  ///
  /// - Parameter allowsCached: Whether the result may be a few seconds old, for callers that poll.
  func inspect(_ key: NamespacedKey, allowsCached: Bool, deadline: Duration)
    async throws(StoreError) -> SemaphoreSnapshot
}

extension SemaphoreStore {
  package var noticeBoard: (any NoticeBoard)? { nil }

  package func inspect(_ key: NamespacedKey, allowsCached: Bool, deadline: Duration)
    async throws(StoreError) -> SemaphoreSnapshot
  {
    // In this order, a Pod that gets a permit in between is not missed.
    let waiters = try await waiters(key, deadline: deadline)
    let permits = try await permits(key, deadline: deadline)
    return SemaphoreSnapshot(
      try await counts(key, deadline: deadline), permits: permits, waiters: waiters)
  }
}
