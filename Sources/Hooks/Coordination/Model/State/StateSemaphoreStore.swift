import Core
package import PodContract

/// A semaphore store that keeps each semaphore as one ``SemaphoreState``: in memory, or in a
/// Kubernetes Lease.
package struct StateSemaphoreStore<Storage: StateStorage<SemaphoreState>>: StateStore,
  SemaphoreStore
{
  package let storage: Storage
  package let staleAfter: Duration
  let time: any TimeSource

  package func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await storage.update(key, deadline: deadline) { state, context in
      state.reconcile(length: length, context)
      return state.counts(staleAfter: staleAfter, now: context.now)
    }
  }

  package func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    let token = Token.uuid()
    let lifetime = min(lifetime, staleAfter)
    let isTaken = try await storage.update(key, allowsCached: false, deadline: deadline) {
      $0.acquire(with: token, length: length, ahead: ahead, as: holder, lifetime: lifetime, $1)
    } undo: { _ in
      Self.release(token, podUID: holder.podUID)
    }
    return isTaken ? token : nil
  }

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    await storage.catchUp(key, for: waiter, deadline: deadline)
    return try await storage.update(key, allowsCached: true, deadline: deadline) { state, context in
      let position = state.waitQueue.join(waiter, holder, context)
      return (position, state.counts(staleAfter: staleAfter, now: context.now))
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    try await storage.update(key, deadline: deadline) { state, _ in state.waitQueue.leave(waiter) }
  }

  package func waiters(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Holder] {
    try await storage.read(key, deadline: deadline).waitQueue.waitingPods(now: time.now)
  }

  package func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal {
    try await storage.update(key, deadline: deadline) {
      $0.renew(token, as: holder, staleAfter: staleAfter, $1)
    }
  }

  package func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    try await storage.read(key, deadline: deadline).counts(staleAfter: staleAfter, now: time.now)
  }

  package func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    try await permits(key, deadline: deadline).first { $0.token == token }
  }

  package func permits(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Permit] {
    try await storage.read(key, deadline: deadline).permits(staleAfter: staleAfter, now: time.now)
  }

  package func inspect(_ key: NamespacedKey, allowsCached: Bool, deadline: Duration)
    async throws(StoreError) -> SemaphoreSnapshot
  {
    let state =
      allowsCached
      ? try await storage.readRecent(key, deadline: deadline)
      : try await storage.read(key, deadline: deadline)
    let now = time.now
    return SemaphoreSnapshot(
      state.counts(staleAfter: staleAfter, now: now),
      permits: state.permits(staleAfter: staleAfter, now: now),
      waiters: state.waitQueue.waitingPods(now: now))
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    try await storage.readAll(deadline: deadline).filter(\.value.isInUse).keys.sortedByName()
  }
}
