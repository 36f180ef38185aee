import ServiceLifecycle
import Synchronization

/// An in-memory semaphore store with the semantics of the distributed ones, for tests and for
/// trying the webhook without Redis or etcd.
package final class MemorySemaphoreStore: SemaphoreStore {
  package let staleAfter: Duration
  private let time: any MonotonicTime
  private let state = Mutex<[NamespacedKey: MemorySemaphore]>([:])
  private let wakeups = WakeupBroadcast()

  package init(staleAfter: Duration = .seconds(120), time: any MonotonicTime = SystemTime()) {
    self.staleAfter = staleAfter
    self.time = time
  }

  package func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    let now = time.now
    return update(key) { semaphore in
      semaphore.reconcile(length: length, staleAfter: staleAfter, now: now)
      return semaphore.counts(staleAfter: staleAfter, now: now)
    }
  }

  package func pop(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    let now = time.now
    let lastHeartbeat = now - max(.zero, staleAfter - lifetime)
    return update(key) {
      $0.pop(
        length: length, ahead: ahead, as: holder, lastHeartbeat: lastHeartbeat, now: now)
    }
  }

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    let now = time.now
    return update(key) {
      ($0.waitQueue.join(waiter, holder, now: now), $0.counts(staleAfter: staleAfter, now: now))
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    update(key) { $0.waitQueue.leave(waiter) }
    wakeups.signal()
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await wakeups.watch(onWakeup)
  }

  package func waiters(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Holder] {
    snapshot(key).waitQueue.waitingPods(now: time.now)
  }

  package func heartbeat(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> HeartbeatResult {
    let now = time.now
    return update(key) { $0.heartbeat(token, as: holder, now: now) }
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    releaseNow(key, token: token, podUID: podUID)
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    _ = releaseNow(key, token: token, podUID: podUID)
  }

  package func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    let now = time.now
    return snapshot(key).counts(staleAfter: staleAfter, now: now)
  }

  package func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    snapshot(key).permit(token, now: time.now)
  }

  package func permits(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Permit] {
    snapshot(key).permits(now: time.now)
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    state.withLock { state in
      state.filter(\.value.isInUse).keys.sortedByName()
    }
  }

  package func check(deadline: Duration) async throws(StoreError) {}
  package func run() async throws { try await gracefulShutdown() }

  private func releaseNow(_ key: NamespacedKey, token: Token, podUID: String?) -> Bool {
    let now = time.now
    let isReleased = update(key) { $0.release(token, podUID: podUID, now: now) }
    if isReleased { wakeups.signal() }
    return isReleased
  }

  private func update<Result: Sendable>(
    _ key: NamespacedKey, _ body: (inout MemorySemaphore) -> Result
  ) -> Result {
    state.withLock { body(&$0[key, default: MemorySemaphore()]) }
  }

  private func snapshot(_ key: NamespacedKey) -> MemorySemaphore {
    state.withLock { $0[key] } ?? MemorySemaphore()
  }
}
