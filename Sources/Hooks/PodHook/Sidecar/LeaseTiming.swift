import Coordination
import LeaseFile

/// Computes when a lock's lease is renewed and when it counts as lost.
package struct LeaseTiming: Sendable, Hashable {
  /// The time from the last renewal until the lock expires.
  var expiration: Duration
  /// How long before expiry the sidecar gives up, leaving time to stop the application.
  var fenceMargin: Duration
  /// How long the lock stays held after its release. Zero deletes it at once.
  var releaseDelay = Duration.zero

  /// How much longer than `expiration` the store keeps the lock. The `restart-all` fence cannot stop
  /// a terminating Pod, so the lock has to outlast the Pod's grace period.
  var coveredGracePeriod = Duration.zero

  /// The lock's TTL in the store. Stores deduct 1 % of it for clock drift.
  var ttl: Duration {
    expiration + .seconds((coveredGracePeriod.inSeconds / 0.99).rounded(.up))
  }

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
  func giveUpTime(_ lease: LockLease) -> Duration {
    lease.validUntil - fenceMargin - coveredGracePeriod
  }

  /// The lease for the supervisors. Applications have two thirds of the margin to stop, and the rest
  /// is reserved for killing them.
  func localLease(_ lease: LockLease) -> LocalLease {
    let kill = lease.validUntil - max(fenceMargin / 3, .milliseconds(100))
    return LocalLease(
      // A token is never valid again once it is lost, so it identifies the term.
      term: UInt64(lease.token.publicID, radix: 16) ?? lease.fencingToken,
      fencingToken: lease.fencingToken,
      deadlines: .init(stop: min(giveUpTime(lease), kill), kill: kill))
  }
}
