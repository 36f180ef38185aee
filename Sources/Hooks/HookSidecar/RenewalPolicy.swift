import Coordination
import Core
import GrantFile

/// When a sidecar renews its grant, and what happens to the application if it cannot.
enum RenewalPolicy: Sendable {
  /// The supervisors stop the application before the grant can expire. This is for locks.
  case failClosed(LockTiming)
  /// The application runs on while the store is unavailable. It is stopped only if its grant was reclaimed,
  /// and no other is free. This is for permits.
  case failOpen(interval: Duration)

  /// What the supervisors have under ``failOpen(interval:)``. Replacing a grant does not interrupt the
  /// application, so all share one term.
  static let unlimitedGrant = LocalGrant(term: 0)

  /// Nil if it fails open.
  var timing: LockTiming? { if case .failClosed(let timing) = self { timing } else { nil } }

  /// When to renew a grant that was requested at `start`, and has arrived `now`.
  ///
  /// - Parameter jitter: From -1 to 1. It spreads the renewals of sidecars that started together.
  func nextRenewal(of grant: HeldGrant, start: Duration, now: Duration, jitter: Double) -> Duration
  {
    switch self {
    case .failClosed(let timing): timing.nextRenewal(of: grant, after: now, jitter: jitter)
    case .failOpen(let interval): start + interval + interval * (jitter / 10)
    }
  }

  /// When to retry a renewal that began at `start`, and has failed `now`.
  func nextAttempt(for grant: HeldGrant, start: Duration, now: Duration) -> Duration {
    switch self {
    case .failClosed(let timing): timing.nextAttempt(for: grant, start: start)
    case .failOpen(let interval): now + interval / 10
    }
  }
}
