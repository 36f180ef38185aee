import Coordination
import GrantFile

/// The sidecar's side of the fence: it tells the supervisors in the Pod's other
/// containers whether their applications may run, and learns whether any still does.
///
/// Deadlines in grants are on the sidecar's `TimeSource`.
protocol SupervisorLink: Sendable {
  /// The grant that this sidecar, or an earlier one of this Pod, published and did not revoke.
  var grant: LocalGrant? { get }
  var history: GrantHistory { get }
  /// Whether any application may be running.
  var hasRunningApplication: Bool { get }
  /// Whether nothing runs, apart from helper containers such as an exporter.
  var runsOnlyHelpers: Bool { get }
  /// Whether any supervisor waits for a grant.
  var hasWaitingApplication: Bool { get }
  /// Whether a guarded init container has succeeded, and the next one has yet to start.
  var awaitsNextContainer: Bool { get }
  /// Whether the Pod is known to be terminating. This can precede the sidecar's SIGTERM.
  var isTerminating: Bool { get }
  /// Whether the grants of the sidecars that start before this one are all in force.
  var hasPrerequisites: Bool { get }

  /// The term in which a guarded container first ran. Nil if none has, or if the Pod can keep nothing.
  var firstTerm: UInt64? { get }
  /// Whether a sidecar has found that another Pod has had the lock since then.
  var isOutdated: Bool { get }

  /// Whether the application of this container runs, and has outlasted its start.
  func hasSettled(container: String) -> Bool

  /// Sets ``isOutdated``, if that is possible.
  func markOutdated()

  /// Sets ``history`` to a lock that was just acquired.
  func remember(_ record: LockRecord)

  /// Lets applications run under `grant`. If that fails, the previous grant stays in force.
  func publish(_ grant: LocalGrant)

  /// Makes the supervisors kill their applications and start no others, and sets ``history``.
  ///
  /// - Returns: `false` if the grant may still be in force, or be resumed.
  @discardableResult
  func revoke() -> Bool
}

extension SupervisorLink {
  var awaitsNextContainer: Bool { false }
  var runsOnlyHelpers: Bool { !hasRunningApplication }
  func hasSettled(container: String) -> Bool { hasRunningApplication }
}
