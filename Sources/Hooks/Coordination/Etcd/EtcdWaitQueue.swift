import Core
import EtcdClient
import Synchronization

/// Manages this process's entries in the etcd queues in which Pods wait for a lock.
///
/// Each waiter has a key under the queue's prefix, with a lease of ``Waiter/lifetime``. The keys'
/// create revisions give the exact arrival order.
final class EtcdWaitQueue: Sendable {
  private let etcd: EtcdBackend
  /// The lease of each local waiter, by etcd key.
  private let leases = Mutex<[String: EtcdLease]>([:])

  init(_ etcd: EtcdBackend) { self.etcd = etcd }

  /// Joins the queue or renews the waiter's entry, then reads its position.
  ///
  /// - Returns: The position, and the lock's owner and the first waiter at the same revision.
  func join(
    _ keys: EtcdLockKeys, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(EtcdError) -> (position: QueuePosition, owner: EtcdKeyValue?, first: Holder?) {
    let etcdKey = keys.waiter(waiter)
    let queue = EtcdRange(.prefix(keys.waitQueue), order: .createRevision, keysOnly: true)
    while true {
      try await renewOrCreate(etcdKey, holder, deadline: deadline)
      let result = try await etcd.transact(
        then: [.range(keys.ownerRange), .range(keys.waitersRange(limit: 1)), .range(queue)],
        deadline: deadline)
      let entries = result.keyValues(at: 2)
      if let ahead = entries.firstIndex(where: { $0.key.elementsEqual(etcdKey.utf8) }) {
        let arrival = UInt64(clamping: entries[ahead].createRevision)
        let position = QueuePosition(ahead: ahead, arrival: arrival)
        return (position, result.keyValues(at: 0).first, result.keyValues(at: 1).first?.holder)
      }
      // The lease expired between the two requests.
      forget(etcdKey)
      try await etcd.pause(until: deadline)
    }
  }

  private func renewOrCreate(
    _ etcdKey: String, _ holder: Holder, deadline: Duration
  ) async throws(EtcdError) {
    if let lease = leases.withLock({ $0[etcdKey] }),
      try await etcd.keepAlive(lease, deadline: deadline)
    {
      return
    }
    let lease = try await etcd.grantLease(ttl: Waiter.lifetime, deadline: deadline).id
    // A key left from before a restart keeps its create revision, and so its position.
    try await etcd.transact(then: [.put(etcdKey, holder.text, lease: lease)], deadline: deadline)
    leases.withLock { $0[etcdKey] = lease }
  }

  /// Drops the cached lease of a key that was deleted, so that the next join creates it again.
  func forget(_ etcdKey: String) { leases.withLock { $0[etcdKey] = nil } }

  func leave(_ etcdKey: String, deadline: Duration) async throws(EtcdError) {
    forget(etcdKey)
    try await etcd.transact(then: [.delete(.key(etcdKey))], deadline: deadline)
  }

  /// Calls `onWakeup` when a contender of the lock is deleted, until the task is cancelled. Also
  /// calls it whenever the watch starts, because earlier changes are not reported.
  func watch(_ keys: EtcdLockKeys, onWakeup: @escaping @Sendable () -> Void) async {
    while !Task.isCancelled {
      // Waiters also poll, so a failed watch is simply restarted.
      try? await etcd.client.watch(.prefix(keys.contenders), onStart: onWakeup) { events in
        if events.contains(where: \.isDeletion) { onWakeup() }
        return true
      }
      try? await etcd.time.sleep(for: .seconds(1))
    }
  }
}

extension EtcdEvent {
  var isDeletion: Bool { if case .deleted = change { true } else { false } }
}
