/// A lease: keys that were put with it are deleted when it runs out or is revoked.
package struct EtcdLease: Sendable, Hashable {
  /// Positive.
  package let id: Int64

  package init(_ id: Int64) { self.id = id }
}

/// A lease as the server granted it.
package struct EtcdLeaseGrant: Sendable, Hashable {
  package let lease: EtcdLease
  /// What the server granted, which is more than asked for if that was too little for it.
  package let ttl: Duration
  /// No leader of an earlier term knows the lease. It is the term that was seen last before the request,
  /// if any was: by the time of the answer, the leader who granted it may have a successor.
  package let raftTerm: UInt64
}

/// What the server knows of a lease.
package struct EtcdLeaseState: Sendable, Hashable {
  /// Whole seconds; nil: the lease has ended.
  package let timeLeft: Duration?
  package let grantedTTL: Duration
}

/// What a keep-alive came to.
package struct EtcdKeepAlive: Sendable, Hashable {
  /// The lease runs for so long from the moment when the server got the request, not when its answer
  /// came. Nil: it has ended.
  package let ttl: Duration?
  package let header: EtcdResponseHeader
}
