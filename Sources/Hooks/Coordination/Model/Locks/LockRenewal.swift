/// The result of an attempt to renew a lock.
package enum LockRenewal: Sendable {
  /// The caller still holds the lock, under this new grant.
  case renewed(LockGrant)
  /// The lock is free (nil) or has another owner. The token will never be valid again.
  case notHeld(LockOwnership?)
}
