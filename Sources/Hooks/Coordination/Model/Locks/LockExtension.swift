/// The result of an attempt to extend a lock.
package enum LockExtension: Sendable {
  /// The caller still holds the lock, under this new grant.
  case extended(LockGrant)
  /// The lock is free (nil) or has another owner. The token will never be valid again.
  case notHeld(LockOwnership?)
}
