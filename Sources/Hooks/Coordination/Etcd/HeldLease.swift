import EtcdClient

/// An etcd lease, with the local time from which its TTL is counted.
struct GrantedLease: Sendable {
  let id: EtcdLease
  /// The time just before the lease was requested or renewed.
  var start: Duration
  /// The TTL that etcd granted, which may exceed the requested one.
  var ttl: Duration
  /// The Raft term in which the lease was granted.
  let raftTerm: UInt64

  /// The time until which the lease has certainly not expired.
  var validUntil: Duration { start + ttl.minusClockDrift }
}

/// The lease of a lock or permit that this process holds.
protocol HeldLease: Sendable {
  var lease: GrantedLease { get set }
  /// A new lease that the etcd key may have been moved to, by a write whose outcome is unknown. It
  /// is never revoked.
  var pending: GrantedLease? { get set }
}

extension HeldLease {
  /// Returns the updated state if `entry` shows that the pending move succeeded, and nil otherwise.
  /// This spares a slow or full cluster a second move.
  func completingMove(shownBy entry: EtcdKeyValue) -> Self? {
    guard let pending, entry.lease == pending.id else { return nil }
    var moved = self
    moved.lease = GrantedLease(
      id: pending.id, start: lease.start, ttl: lease.ttl, raftTerm: pending.raftTerm)
    moved.pending = nil
    return moved
  }
}
