import Coordination

/// Computes when a lock's lease is renewed and when it counts as lost.
package struct LeaseTiming: Sendable, Hashable {
  /// The time from the last renewal until the lock expires.
  var expiration: Duration
  /// How long before expiry the sidecar gives up, leaving time to stop the application.
  var fenceMargin: Duration
  /// How long the lock stays held after its release. Zero deletes it at once.
  var releaseDelay = Duration.zero

  /// The renewal interval before jitter.
  var interval: Duration { min(expiration / 3, .seconds(10)) }

  /// - Parameter jitter: From -1 to 1, for up to 10 % of the interval. It spreads the renewals of
  ///   sidecars that started together.
  func nextRenewal(after now: Duration, jitter: Double) -> Duration {
    now + interval + interval * (jitter / 10)
  }

  /// When to retry a failed renewal.
  func nextAttempt(after now: Duration) -> Duration { now + interval / 10 }

  /// When the lock counts as lost, even though Redis or etcd may still have it.
  func giveUpTime(_ lease: LockLease) -> Duration { lease.validUntil - fenceMargin }
}
