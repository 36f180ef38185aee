import EtcdClient

/// The etcd key of a lock or permit that this process holds, by the etcd lease that keeps it alive.
protocol HeldEtcdKey: Sendable {
  var lease: TimedEtcdLease { get set }
  /// A new lease that the etcd key may have been moved to, by a write whose outcome is unknown. It
  /// is never revoked.
  var pending: TimedEtcdLease? { get set }
}

extension HeldEtcdKey {
  /// Returns the updated state if `entry` shows that the pending move succeeded, and nil otherwise.
  /// This spares a slow or full cluster a second move.
  func completingMove(shownBy entry: EtcdKeyValue) -> Self? {
    guard let pending, entry.lease == pending.id else { return nil }
    var moved = self
    moved.lease = TimedEtcdLease(
      id: pending.id, start: lease.start, ttl: lease.ttl, raftTerm: pending.raftTerm)
    moved.pending = nil
    return moved
  }
}
