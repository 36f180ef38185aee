import EtcdClient

/// An etcd lease, with the local time from which its TTL is counted.
struct TimedEtcdLease: Sendable {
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
