/// The result of an attempt to acquire a lock.
package enum LockAcquisition: Sendable {
  /// The caller now holds the lock.
  case granted(LockGrant)
  /// Another client holds the lock or is ahead in its wait queue.
  case taken(LockOwnership)
}
