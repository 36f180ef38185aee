import Coordination
import GrantFile

/// Computes when a lock's lease is renewed and when it counts as lost.
package struct LockTiming: Sendable, Hashable {
  /// The time from the last renewal until the lock expires.
  var expiration: Duration
  /// How long before expiry the sidecar gives up, leaving time to stop the application.
  var fenceMargin: Duration
  /// How long the lock stays held after its release. Zero deletes it at once.
  var releaseDelay = Duration.zero

  /// How much longer than `expiration` the store keeps the lock. The `restart-all` fence cannot stop
  /// a terminating Pod, so the lock has to outlast the Pod's grace period.
  var coveredGracePeriod = Duration.zero

  /// Whether the lock must survive every outage of the store that is shorter than
  /// `expiration - interval - fenceMargin`. This is for Kubernetes Leases, whose API server is down
  /// during many upgrades.
  ///
  /// The TTL then makes up for clock drift, and renewals come a fifth of the interval early. That
  /// fifth is left after the longest such outage, and a last attempt starts within it.
  var outlastsOutages = false

  /// The lock's TTL in the store. Stores deduct 1 % of it for clock drift.
  var ttl: Duration {
    let drift = outlastsOutages ? Duration.milliseconds(expiration.inMilliseconds / 99) : .zero
    return expiration + drift + .seconds((coveredGracePeriod.inSeconds / 0.99).rounded(.up))
  }

  /// The renewal interval before jitter.
  var interval: Duration { min(expiration / 3, .seconds(10)) }

  /// - Parameter jitter: From -1 to 1, for up to 10 % of the interval. It spreads the renewals of
  ///   sidecars that started together.
  func nextRenewal(after now: Duration, jitter: Double) -> Duration {
    now + interval + interval * (jitter / 10)
  }

  /// When to renew a lease that was obtained at `now`. With `outlastsOutages`, the jitter is 3 %.
  func nextRenewal(of lease: LockGrant, after now: Duration, jitter: Double) -> Duration {
    guard outlastsOutages else { return nextRenewal(after: now, jitter: jitter) }
    let requestedAt = min(now, lease.validUntil - expiration - coveredGracePeriod)
    return requestedAt + interval * (0.8 * (1 + 0.03 * jitter))
  }

  /// When a renewal that starts at `start` times out.
  func attemptDeadline(for lease: LockGrant, start: Duration) -> Duration {
    min(start + StoreRetrier.attemptTimeout, cutoff(for: lease, after: start))
  }

  /// When to retry a renewal that started at `start` and failed at `now`.
  func nextAttempt(for lease: LockGrant, start: Duration, failedAt now: Duration) -> Duration {
    min((outlastsOutages ? start : now) + interval / 10, cutoff(for: lease, after: start))
  }

  /// The next instant that neither an attempt nor the pause after it may pass. A request that was
  /// lost during an outage must not use up the time that is left after it.
  private func cutoff(for lease: LockGrant, after start: Duration) -> Duration {
    let lastChance = giveUpTime(lease) - interval * 0.12
    return outlastsOutages && start < lastChance ? lastChance : giveUpTime(lease)
  }

  /// When the lock counts as lost, even though the store may still have it.
  func giveUpTime(_ lease: LockGrant) -> Duration {
    lease.validUntil - fenceMargin - coveredGracePeriod
  }

  /// The lease for the supervisors. Applications have two thirds of the margin to stop, and the rest
  /// is reserved for killing them.
  func localGrant(_ lease: LockGrant) -> LocalGrant {
    let kill = lease.validUntil - max(fenceMargin / 3, .milliseconds(100))
    return LocalGrant(
      // A token is never valid again once it is lost, so it identifies the term.
      term: UInt64(lease.token.publicID, radix: 16) ?? lease.fencingToken,
      fencingToken: lease.fencingToken,
      deadlines: .init(stop: min(giveUpTime(lease), kill), kill: kill))
  }
}
