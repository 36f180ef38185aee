import Coordination
import Core
import GrantFile
import PodContract

/// Computes when a lock is renewed and when it counts as lost.
///
/// A lock is meant to survive every outage of the store that is shorter than
/// `expiration - interval - fenceMargin`. So renewals come a fifth of the interval early. That
/// fifth is left after the longest such outage, and a last attempt starts within it.
struct LockTiming: Sendable, Hashable {
  /// The time from the last renewal until the lock expires.
  var expiration: Duration
  /// How long before expiry the sidecar gives up, leaving time to stop the application.
  var fenceMargin: Duration

  /// Whether the TTL makes up for clock drift. This is for Kubernetes Leases, whose API server is
  /// down during many upgrades.
  var compensatesForDrift = false

  /// The lock's TTL in the store. Stores deduct 1 % of it for clock drift.
  var ttl: Duration {
    let drift = compensatesForDrift ? Duration.milliseconds(expiration.inMilliseconds / 99) : .zero
    return expiration + drift
  }

  /// The longest time between two renewals.
  var interval: Duration { min(expiration / 3, .seconds(10)) }

  /// When to renew a grant that was obtained at `now`.
  ///
  /// - Parameter jitter: From -1 to 1, for up to 3 % of the time. It spreads the renewals of
  ///   sidecars that started together.
  func nextRenewal(of grant: HeldGrant, after now: Duration, jitter: Double) -> Duration {
    let requestedAt = min(now, grant.validUntil - ttl.minusClockDrift)
    return requestedAt + interval * (0.8 * (1 + 0.03 * jitter))
  }

  /// The request that renews a grant. It counts if it completes before the lock is given up.
  func renewal(of grant: HeldGrant, time: any TimeSource) -> HedgedRequest {
    HedgedRequest(
      time: time, until: giveUpTime(grant), lastChance: lastChance(grant), interval: interval / 10)
  }

  /// When to retry a renewal that started at `start` and failed.
  func nextAttempt(for grant: HeldGrant, start: Duration) -> Duration {
    let lastChance = lastChance(grant)
    return min(start + interval / 10, start < lastChance ? lastChance : giveUpTime(grant))
  }

  /// When an attempt starts in any case. A request that was lost during an outage must not use up
  /// the time that is left after it.
  private func lastChance(_ grant: HeldGrant) -> Duration { giveUpTime(grant) - interval * 0.12 }

  /// When the lock counts as lost, even though the store may still have it.
  func giveUpTime(_ grant: HeldGrant) -> Duration {
    grant.validUntil - fenceMargin
  }

  /// The grant for the supervisors. Applications have two thirds of the margin to stop, and the
  /// rest is reserved for killing them.
  func localGrant(_ grant: HeldGrant) -> LocalGrant {
    let kill = grant.validUntil - max(fenceMargin / 3, .milliseconds(100))
    return LocalGrant(
      // A token is never valid again once it is lost, so it identifies the term.
      term: UInt64(grant.token.publicID, radix: 16) ?? grant.fencingToken ?? 0,
      fencingToken: grant.fencingToken,
      deadlines: .init(stop: min(giveUpTime(grant), kill), kill: kill))
  }
}
