import EtcdClient

/// What this process knows about a lock that it holds in etcd.
struct HeldEtcdLock: Sendable {
  /// The etcd lease that keeps the lock's key alive.
  var lease: TimedEtcdLease
  let requestedTTL: Duration
  /// A new lease that the key may have been moved to, by a write whose outcome is unknown. It is
  /// never revoked.
  var pending: TimedEtcdLease?
  /// When this process last wrote the lock's last holder after its acquisition.
  var recordedAt: Duration?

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
