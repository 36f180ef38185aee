/// The ID of an etcd lease. Keys attached to a lease are deleted when it expires or is revoked.
package struct EtcdLease: Sendable, Hashable {
  package let id: Int64

  package init(_ id: Int64) { self.id = id }
}

/// The response to a lease grant.
package struct EtcdLeaseGrant: Sendable, Hashable {
  package let lease: EtcdLease
  /// The granted TTL. The server raises a TTL that is below its minimum.
  package let ttl: Duration
  /// A Raft term such that no leader of an earlier term knows the lease.
  ///
  /// It is the last term seen before the request, if there was one, because the granting leader may
  /// have been replaced by the time of the response.
  package let raftTerm: UInt64
}

/// The response to a lease renewal.
package struct EtcdKeepAlive: Sendable, Hashable {
  /// The new TTL, counted from when the server received the request. Nil if the lease has expired.
  package let ttl: Duration?
  package let header: EtcdResponseHeader
}
