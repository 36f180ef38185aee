import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract

extension HookStore {
  /// How long the controller waits for the store. A slow etcd needs a few seconds.
  static let timeout = Duration.seconds(5)

  var resource: ResourceKind {
    if case .locks = self { .lock } else { .permit }
  }

  /// The store of the Pods' locks, if it keeps them in Leases.
  var lockLeases: LeaseLockStore? {
    if case .locks(let store) = self { store as? LeaseLockStore } else { nil }
  }

  /// The Leases that sidecars may change while the webhook is out of reach.
  var directAccess: (any DirectLeaseAccess)? {
    guard case .semaphores(let permits, _, _) = self else { return lockLeases?.directAccess }
    return (permits as? LeaseSemaphoreStore)?.directAccess
  }

  /// Nil unless the store is Leases.
  var watch: (any LeaseWatch)? {
    guard case .semaphores(let permits, _, _) = self else { return lockLeases?.watch }
    return (permits as? LeaseSemaphoreStore)?.watch
  }

  var notices: any NoticeBoard {
    if case .semaphores(let permits as any NoticeBoard, _, _) = self { return permits }
    return LockNoticeBoard(lockStore)
  }

  var waitQueue: any WaitQueueStore {
    switch self {
    case .locks(let store): store
    case .semaphores(let store, _, _): store
    }
  }

  func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    switch self {
    case .locks(let store): try await store.keys(deadline: deadline)
    case .semaphores(let store, _, _): try await store.keys(deadline: deadline)
    }
  }

  /// The holders of a key. They may be a few seconds out of date.
  func holders(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> [Holder] {
    switch self {
    case .locks(let store): try await store.recentHolder(key, deadline: deadline).map { [$0] } ?? []
    case .semaphores(let store, _, _): try await store.recentHolders(key, deadline: deadline)
    }
  }

  /// Takes or renews a place in the wait queue, without acquiring.
  func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) {
    switch self {
    case .locks(let store):
      _ = try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
    case .semaphores(let store, _, _):
      _ = try await store.joinWaitQueue(key, waiter, as: holder, deadline: deadline)
    }
  }

  func setLength(_ length: Int, of key: NamespacedKey, deadline: Duration) async throws(StoreError)
  {
    guard case .semaphores(let store, _, _) = self else { return }
    _ = try await store.reconcile(key, length: length, deadline: deadline)
  }

  /// Reads the holders and the wait queue of a key.
  ///
  /// - Parameter allowsCached: Whether the result may be a few seconds old.
  func read(
    _ key: NamespacedKey, allowsCached: Bool, time: any TimeSource
  ) async throws(StoreError) -> KeyRecord {
    let deadline = time.now + Self.timeout
    guard case .semaphores(let store, _, _) = self else {
      let lock =
        if allowsCached, let lockLeases {
          try await lockLeases.inspectRecent(key, deadline: deadline)
        } else {
          try await lockStore.inspect(key, deadline: deadline)
        }
      return KeyRecord(
        grants: lock.owner.map { [.init(token: $0.record.token, holder: $0.record.holder)] } ?? [],
        waiters: lock.waiters, expiresAt: lock.owner?.timeLeft.map { time.now + $0 })
    }
    let semaphore: (permits: [Permit], waiters: [Holder], counts: SemaphoreCounts)
    if let leases = store as? LeaseSemaphoreStore {
      semaphore = try await leases.inspect(key, allowsCached: allowsCached, deadline: deadline)
    } else {
      // In this order, a Pod that gets a permit in between is not missed.
      let waiters = try await store.waiters(key, deadline: deadline)
      let permits = try await store.permits(key, deadline: deadline)
      semaphore = (permits, waiters, try await store.counts(key, deadline: deadline))
    }
    return KeyRecord(
      grants: semaphore.permits.map {
        .init(token: $0.token, holder: $0.holder, isStale: $0.heartbeatAge > store.staleAfter)
      }, waiters: semaphore.waiters, waitingCount: semaphore.counts.waiting,
      length: semaphore.counts.length)
  }

  /// Releases a lock or permit, unless a sidecar has bound it to its Pod since it was read.
  ///
  /// - Returns: False if there was nothing to release.
  func release(
    _ grant: KeyRecord.Grant, of key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> Bool {
    let uid = grant.holder?.podUID
    switch self {
    case .locks(let store):
      return try await store.release(key, token: grant.token, podUID: uid, deadline: deadline)
    case .semaphores(let store, _, _):
      return try await store.release(key, token: grant.token, podUID: uid, deadline: deadline)
    }
  }
}
