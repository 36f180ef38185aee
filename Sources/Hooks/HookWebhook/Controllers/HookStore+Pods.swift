import Coordination
import HookStatus
import Kubernetes
import PodContract

extension HookStore {
  /// What the store knows about a Pod.
  enum Role: Sendable {
    case holder
    /// The webhook's claim still waits for the Pod's sidecar.
    case claimant
    /// It is in the wait queue, or the queue is too long to tell.
    case waiter
    case absent
  }

  /// A wait queue of this length may be truncated.
  private static let longQueue = 100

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

  /// The holders of a key, if the watch of the Leases knows them. This sends no request.
  func watchedHolders(_ key: NamespacedKey) -> [Holder]? {
    guard case .semaphores(let permits, _, _) = self else { return lockLeases?.watchedHolders(key) }
    return (permits as? LeaseSemaphoreStore)?.watchedHolders(key)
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

  /// Whether a Pod of another installation holds the key, as when clusters share Redis or etcd. False
  /// if the store cannot tell.
  func isHeldElsewhere(_ key: NamespacedKey, than issuer: String?, deadline: Duration) async -> Bool
  {
    guard directAccess == nil, let holders = try? await holders(key, deadline: deadline) else {
      return false
    }
    return holders.contains { $0.podUID != nil && $0.issuer != issuer }
  }

  /// Takes or renews a place in the wait queue for an entry.
  ///
  /// - Returns: Its position, how many waiters could acquire now, and the stored number of permits.
  func joinWaitQueue(
    _ waiter: Waiter, for entry: QueueEntry, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, vacancies: Int, length: Int?) {
    switch self {
    case .locks(let store):
      let (position, isFree) = try await store.joinWaitQueue(
        entry.key, waiter, as: entry.holder, deadline: deadline)
      return (position, isFree ? 1 : 0, nil)
    case .semaphores(let store, _, _):
      let (position, counts) = try await store.joinWaitQueue(
        entry.key, waiter, as: entry.holder, deadline: deadline)
      return (position, entry.length - (counts.inFlight - counts.stale), counts.length)
    }
  }

  /// Sets the number of permits to that of a Pod that is about to start, as an admission does.
  func applyLength(of entry: QueueEntry, deadline: Duration) async throws(StoreError) {
    guard case .semaphores(let store, _, _) = self, entry.kind == .pod,
      try await store.counts(entry.key, deadline: deadline).length != entry.length
    else { return }
    _ = try await store.reconcile(entry.key, length: entry.length, deadline: deadline)
  }

  /// About how many Pods an admission would let in now.
  ///
  /// - Parameter now: Unix time in seconds.
  func vacancies(in key: NamespacedKey, now: Int, deadline: Duration) async throws(StoreError)
    -> Int
  {
    // An admission takes over a claim whose Pod a later step has refused.
    func mayBeOrphaned(_ holder: Holder) -> Bool { holder.podUID == nil && now - holder.since > 10 }
    switch self {
    case .locks(let store):
      return try await store.recentHolder(key, deadline: deadline).map(mayBeOrphaned) ?? true
        ? 1 : 0
    case .semaphores(let store, _, _):
      let counts = try await store.counts(key, deadline: deadline)
      let free = (counts.length ?? .max) - (counts.inFlight - counts.stale) - counts.waiting
      if free > 0 { return free }
      return try await store.recentHolders(key, deadline: deadline).count(where: mayBeOrphaned)
    }
  }

  /// How many waiters could not acquire now.
  func shortfall(in key: NamespacedKey, deadline: Duration) async throws(StoreError) -> Int {
    switch self {
    case .locks(let store): return try await store.inspect(key, deadline: deadline).waiters.count
    case .semaphores(let store, _, _):
      let counts = try await store.counts(key, deadline: deadline)
      return min(counts.waiting, counts.waiting + counts.inFlight - (counts.length ?? 0))
    }
  }

  /// Everyone whom the store lists under `key`. A long wait queue is truncated.
  func holdersAndWaiters(_ key: NamespacedKey, deadline: Duration) async throws(StoreError)
    -> [Holder]
  {
    switch self {
    case .locks(let store):
      let lock = try await store.inspect(key, deadline: deadline)
      return [lock.owner?.record.holder].compactMap(\.self) + lock.waiters
    case .semaphores(let store, _, _):
      let waiters = try await store.waiters(key, deadline: deadline)
      return try await store.recentHolders(key, deadline: deadline) + waiters
    }
  }

  func role(of pod: ManagedPod, deadline: Duration) async throws(StoreError) -> Role {
    let waiters: [Holder]
    switch self {
    case .locks(let store):
      let lock = try await store.inspect(pod.key, deadline: deadline)
      if let record = lock.owner?.record, pod.holds(record.token, record.holder) {
        return record.holder?.podUID == nil ? .claimant : .holder
      }
      waiters = lock.waiters
    case .semaphores(let store, _, _):
      // In this order, a Pod that gets a permit in between is not missed.
      waiters = try await store.waiters(pod.key, deadline: deadline)
      // A stale permit stays until another Pod asks for one.
      let permits = try await store.permits(pod.key, deadline: deadline)
        .filter { $0.heartbeatAge <= store.staleAfter }
      if let permit = permits.first(where: { pod.holds($0.token, $0.holder) }) {
        return permit.holder?.podUID == nil ? .claimant : .holder
      }
    }
    let isQueued = waiters.contains { $0.podUID == pod.reference.uid }
    return isQueued || waiters.count >= Self.longQueue ? .waiter : .absent
  }

  /// Releases what the stopped `pods` hold under `key`, and never what another Pod holds.
  ///
  /// - Parameter limit: The most permits to release.
  /// - Returns: The Pods that still held a lock or permit.
  func release(
    _ key: NamespacedKey, heldBy pods: [ManagedPod], limit: Int = .max, deadline: Duration
  ) async throws(StoreError) -> [ManagedPod] {
    switch self {
    case .locks(let store):
      let owner = try await store.inspect(key, deadline: deadline).owner
      guard let record = owner?.record,
        let pod = pods.first(where: { $0.hasAbandoned(record.token, record.holder) })
      else { return [] }
      // This does nothing if a sidecar has bound the lock to its Pod since it was read.
      let isReleased = try await store.release(
        key, token: record.token, podUID: record.holder?.podUID, deadline: deadline)
      return isReleased ? [pod] : []
    case .semaphores(let store, _, _):
      guard try await store.counts(key, deadline: deadline).inFlight > 0 else { return [] }
      let podsByUID = Dictionary(pods.map { ($0.reference.uid, $0) }) { $1 }
      let podsByTokenID = Dictionary(pods.map { ($0.claimID, $0) }) { $1 }
      var released: [ManagedPod] = []
      for permit in try await store.permits(key, deadline: deadline) where released.count < limit {
        guard let holder = permit.holder,
          let pod = holder.podUID.map({ podsByUID[$0] }) ?? podsByTokenID[permit.token.publicID],
          pod.hasAbandoned(permit.token, holder)
        else { continue }
        let isReleased = try await store.release(
          key, token: permit.token, podUID: holder.podUID, deadline: deadline)
        if isReleased { released.append(pod) }
      }
      return released
    }
  }
}
