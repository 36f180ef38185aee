/// The result of an attempt to acquire a lock.
package enum LockAcquisition: Sendable {
  /// The caller now holds the lock.
  case granted(LockGrant)
  /// Another client holds the lock or is ahead in its wait queue.
  case taken(LockOwnership)
  /// The caller has a ``Holder/firstGrantID``, and the store does not have that as its last holder: another
  /// client has been granted the lock since then, or the record is gone.
  case outdated
}
