import Core
import EtcdClient
import Synchronization

/// Manages this process's entries in the etcd queues in which Pods wait for a lock or a semaphore
/// permit.
///
/// Each waiter has a key under the queue's prefix, with a lease of ``Waiter/lifetime``. The keys'
/// create revisions give the exact arrival order.
final class EtcdWaitQueue: Sendable {
  private let etcd: EtcdBackend
  /// The lease of each local waiter, by etcd key.
  private let leases = Mutex<[String: EtcdLease]>([:])

  init(_ etcd: EtcdBackend) { self.etcd = etcd }

  /// The operation that reads the first `limit` waiters, in order.
  static func readWaiters(_ prefix: String, limit: Int) -> EtcdTransaction.Operation {
    .range(EtcdRange(.prefix(prefix), limit: limit, order: .createRevision))
  }

  /// Joins the queue or renews the waiter's entry, then reads its position.
  ///
  /// - Parameter reads: Operations to run in the transaction that reads the position.
  func join(
    _ prefix: String, _ waiter: Waiter, as holder: Holder,
    reading reads: [EtcdTransaction.Operation], deadline: Duration
  ) async throws(EtcdError) -> (position: QueuePosition, result: EtcdTransactionResult) {
    let etcdKey = prefix + waiter.id
    let queue = EtcdRange(.prefix(prefix), order: .createRevision, keysOnly: true)
    while true {
      try await renewOrCreate(etcdKey, holder, deadline: deadline)
      let result = try await etcd.transact(then: reads + [.range(queue)], deadline: deadline)
      let entries = result.keyValues(at: reads.count)
      if let ahead = entries.firstIndex(where: { $0.key.elementsEqual(etcdKey.utf8) }) {
        let arrival = UInt64(clamping: entries[ahead].createRevision)
        return (QueuePosition(ahead: ahead, arrival: arrival), result)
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

  /// Calls `onWakeup` for matching changes under `prefix`, until the task is cancelled. Also calls
  /// it whenever the watch starts, because earlier changes are not reported.
  func watch(
    _ prefix: String, for matches: @escaping @Sendable (EtcdEvent) -> Bool,
    onWakeup: @escaping @Sendable () -> Void
  ) async {
    while !Task.isCancelled {
      // Waiters also poll, so a failed watch is simply restarted.
      try? await etcd.client.watch(.prefix(prefix), onStart: onWakeup) { events in
        if events.contains(where: matches) { onWakeup() }
        return true
      }
      try? await etcd.time.sleep(for: .seconds(1))
    }
  }
}

extension EtcdEvent {
  var isDeletion: Bool { if case .deleted = change { true } else { false } }
}
