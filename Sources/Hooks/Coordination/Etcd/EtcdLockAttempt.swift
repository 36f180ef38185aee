import EtcdClient
import PodContract

/// One attempt to acquire a lock in etcd.
struct EtcdLockAttempt: Sendable {
  /// The etcd key and the position of a waiter that is first in the wait queue.
  typealias QueueEntry = (etcdKey: String, position: QueuePosition)

  let keys: EtcdLockKeys
  let lease: TimedEtcdLease
  /// Whether the lease was granted for this attempt and is not shared through ``EtcdLeasePool``.
  let hasOwnLease: Bool
  let nonce: Token
  let holder: Holder
  /// Nil if the caller is not queued.
  let queueEntry: QueueEntry?

  /// The key that the attempt creates.
  var etcdKey: String { keys.contender(lease.id) }
  var value: [UInt8] { EtcdLockEntry.value(nonce: nonce, holder: holder) }

  /// The key whose presence makes the attempt fail. It shares the attempt's lease, so it exists
  /// for as long as the attempt could succeed.
  private var voidMarker: String { keys.voidMarker(nonce: nonce) }
  var putVoidMarker: EtcdTransaction.Operation { .put(voidMarker, "", lease: lease.id) }

  /// Acquires the lock if it has no contender and no earlier waiter. Otherwise reads the first
  /// contender and the first waiter.
  ///
  /// - Parameter lastHolder: The operations that record the grant.
  func transaction(recording lastHolder: [EtcdTransaction.Operation]) -> EtcdTransaction {
    let contenders = EtcdKeyRange.prefix(keys.contenders)
    let waitQueue = EtcdKeyRange.prefix(keys.waitQueue)
    // For a waiter this is false on an empty queue, which means that its entry has expired.
    let isFirst =
      queueEntry.map {
        EtcdCompare(waitQueue, .greater, .createRevision(Int64(clamping: $0.position.arrival) - 1))
      } ?? .isEmpty(waitQueue)
    let isLastHolder = holder.firstGrantID.map {
      [EtcdCompare.value(of: keys.lastHolder, is: Array($0.utf8))]
    }
    return EtcdTransaction(
      if: [.isEmpty(contenders), .isEmpty(.key(voidMarker)), isFirst] + (isLastHolder ?? []),
      then: [.put(etcdKey, value, lease: lease.id)] + lastHolder
        + (queueEntry.map { [.delete(.key($0.etcdKey))] } ?? []),
      else: [contenders, waitQueue].map { .range(EtcdRange($0, limit: 1, order: .createRevision)) })
  }

  /// Undoes the attempt and prevents a stalled member from applying it later.
  ///
  /// Revoking the lease does both. A shared lease cannot be revoked, so a marker is written.
  func void(in etcd: EtcdBackend, deadline: Duration) async throws(EtcdError) {
    if hasOwnLease { return try await etcd.revoke(lease.id, deadline: deadline) }
    let undo = EtcdTransaction(if: [.value(of: etcdKey, is: value)], then: [.delete(.key(etcdKey))])
    try await etcd.transact(then: [putVoidMarker, .transaction(undo)], deadline: deadline)
  }
}
