import EtcdClient

/// What a holder knows of the lease that its key is on.
protocol HeldLease: Sendable {
  var lease: EtcdLease { get set }
  /// In which the lease was granted.
  var raftTerm: UInt64 { get set }
  /// The lease of a move whose outcome is unknown. Nobody revokes it.
  var pending: EtcdLeaseGrant? { get set }
}

extension HeldLease {
  /// What is known once `entry` shows that the pending move was made, so that a cluster that is slow or
  /// full need not make another; nil: it does not show that.
  func moved(as entry: EtcdKeyValue) -> Self? {
    guard let pending, entry.lease == pending.lease else { return nil }
    var moved = self
    (moved.lease, moved.raftTerm, moved.pending) = (pending.lease, pending.raftTerm, nil)
    return moved
  }
}
