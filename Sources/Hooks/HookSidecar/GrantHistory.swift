import Coordination

/// What the sidecars of one Pod have done with its lock or permit. It outlasts their restarts.
///
/// A release that got no response can arrive at any time, so its token must never be used again.
/// Every release follows a revocation, and the history tells which tokens are still safe.
enum GrantHistory: Sendable, Equatable {
  /// Nothing has been revoked, so the webhook's claim can be taken over.
  case initial
  /// This lock was acquired after the last revocation, and can be resumed.
  case acquired(LockRecord)
  /// Every token that this Pod has had may be on its way to a release.
  case revoked
}
