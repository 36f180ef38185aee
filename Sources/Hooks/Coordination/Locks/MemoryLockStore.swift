import ServiceLifecycle
import Synchronization

/// An in-memory lock store with the semantics of the distributed ones, for tests and for trying the
/// webhook without Redis or etcd.
package final class MemoryLockStore: LockStore {
  private struct HeldLock {
    var record: LockRecord
    var fencingToken: UInt64
    var expiresAt: Duration
  }

  private struct State {
    var locks: [NamespacedKey: HeldLock] = [:]
    var fencingCounters: [NamespacedKey: UInt64] = [:]
    /// The UIDs of the Pods whose application was started under each lock.
    var startRecords: [NamespacedKey: Set<String>] = [:]
    var waitQueues: [NamespacedKey: MemoryWaitQueue] = [:]

    func unexpiredLock(_ key: NamespacedKey, at now: Duration) -> HeldLock? {
      locks[key].flatMap { $0.expiresAt > now ? $0 : nil }
    }

    /// Returns the lock if it has this token and belongs to this Pod or to no Pod yet.
    func ownedLock(
      _ key: NamespacedKey, token: Token, podUID: String?, at now: Duration
    ) -> HeldLock? {
      guard let entry = unexpiredLock(key, at: now), entry.record.token == token else { return nil }
      return entry.record.holder?.isAvailable(to: podUID) ?? true ? entry : nil
    }
  }

  private let time: any MonotonicTime
  private let state = Mutex(State())
  private let wakeups = WakeupBroadcast()

  package init(time: any MonotonicTime = SystemTime()) { self.time = time }

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    let now = time.now
    return state.withLock { state in
      let position = waiter.map {
        state.waitQueues[key, default: MemoryWaitQueue()].join($0, holder, now: now)
      }
      if let entry = state.unexpiredLock(key, at: now) {
        return .taken(ownership(entry, position: position, at: now))
      }
      let first = state.waitQueues[key]?.waitingPods(now: now).first
      if let first, position?.ahead != 0 { return .taken(.waiting(first, position: position)) }
      if let waiter { state.waitQueues[key]?.leave(waiter) }
      let token = Token.random()
      let fencingToken = (state.fencingCounters[key] ?? 0) + 1
      state.fencingCounters[key] = fencingToken
      state.locks[key] = HeldLock(
        record: LockRecord(token: token, holder: holder), fencingToken: fencingToken,
        expiresAt: now + ttl)
      return .granted(
        LockLease(token: token, fencingToken: fencingToken, validUntil: now + ttl))
    }
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    state.withLock { $0.waitQueues[key]?.leave(waiter) }
    wakeups.signal()
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await wakeups.watch(onWakeup)
  }

  package func extend(
    _ key: NamespacedKey, _ lease: LockLease.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension {
    let now = time.now
    return state.withLock { state in
      guard var entry = state.ownedLock(key, token: lease.token, podUID: holder.podUID, at: now)
      else { return .notHeld(state.unexpiredLock(key, at: now).map { ownership($0, at: now) }) }
      entry.record = LockRecord(token: lease.token, holder: holder)
      entry.expiresAt = now + ttl
      state.locks[key] = entry
      return .extended(
        LockLease(
          token: lease.token, fencingToken: entry.fencingToken, validUntil: now + ttl))
    }
  }

  package func writeStartRecord(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool {
    let now = time.now
    return state.withLock { state in
      guard let entry = state.ownedLock(key, token: token, podUID: podUID, at: now),
        entry.record.holder?.podUID == podUID
      else { return false }
      state.startRecords[key, default: []].insert(podUID)
      return true
    }
  }

  package func deleteStartRecord(
    _ key: NamespacedKey, podUID: String, deadline: Duration
  ) async throws(StoreError) {
    state.withLock { _ = $0.startRecords[key]?.remove(podUID) }
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    releaseNow(key, token: token, podUID: podUID)
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    _ = releaseNow(key, token: token, podUID: podUID)
  }

  package func inspect(
    _ key: NamespacedKey, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    let now = time.now
    return state.withLock { state in
      LockSnapshot(
        owner: state.unexpiredLock(key, at: now).map { ownership($0, at: now) },
        fencingToken: state.fencingCounters[key] ?? 0,
        hasStartRecord: podUID.map { state.startRecords[key]?.contains($0) ?? false } ?? false,
        waiters: state.waitQueues[key]?.waitingPods(now: now) ?? [])
    }
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    let now = time.now
    return state.withLock { state in
      state.locks.filter { $0.value.expiresAt > now }.keys.sortedByName()
    }
  }

  package func check(deadline: Duration) async throws(StoreError) {}
  package func run() async throws { try await gracefulShutdown() }

  private func releaseNow(_ key: NamespacedKey, token: Token, podUID: String?) -> Bool {
    let now = time.now
    let isReleased = state.withLock { state in
      guard state.ownedLock(key, token: token, podUID: podUID, at: now) != nil else { return false }
      state.locks[key] = nil
      if let podUID { state.startRecords[key]?.remove(podUID) }
      return true
    }
    if isReleased { wakeups.signal() }
    return isReleased
  }

  private func ownership(
    _ entry: HeldLock, position: QueuePosition? = nil, at now: Duration
  ) -> LockOwnership {
    LockOwnership(record: entry.record, timeLeft: entry.expiresAt - now, position: position)
  }
}
