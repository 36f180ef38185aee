/// The state of a lock at one moment.
package struct LockSnapshot: Sendable {
  /// Nil if the lock is free.
  package let owner: LockOwnership?
  /// The greatest fencing token issued so far, or 0 if none is known.
  package let fencingToken: UInt64
  /// The waiting Pods in arrival order. A long queue is truncated.
  package let waiters: [Holder]
  /// Whether locks in this store can have a ``Witness``.
  package var supportsWitness = false
  /// The webhook Pod that is the lock's ``Witness``, if it has one.
  package var witness: String?
  /// Whether the holder and its witness are both silent, so that nobody frees the lock on time.
  package var isFailoverDelayed = false

  package init(owner: LockOwnership?, fencingToken: UInt64, waiters: [Holder] = []) {
    self.owner = owner
    self.fencingToken = fencingToken
    self.waiters = waiters
  }
}
