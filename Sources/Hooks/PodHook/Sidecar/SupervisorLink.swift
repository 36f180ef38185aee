import Coordination
import GrantFile
import Logging

/// The sidecar's side of the `supervisor` fence: it tells the supervisors in the Pod's other
/// containers whether their applications may run, and learns whether any still does.
///
/// Deadlines in leases are on the sidecar's `MonotonicTime`.
protocol SupervisorLink: Sendable {
  /// The lease that this sidecar, or an earlier one of this Pod, published and did not revoke.
  var lease: LocalGrant? { get }
  /// Whether any application may be running.
  var hasRunningApplication: Bool { get }
  /// Whether the Pod is known to be terminating. This can precede the sidecar's SIGTERM.
  var isTerminating: Bool { get }
  /// Whether the leases of the sidecars that start before this one are all valid.
  var hasPrerequisites: Bool { get }

  /// Lets applications run under `lease`. If that fails, the previous lease stays in force.
  func publish(_ lease: LocalGrant)

  /// Makes the supervisors kill their applications and start no others.
  ///
  /// - Returns: `false` if the lease is still in force.
  @discardableResult
  func revoke() -> Bool
}

/// Communicates with the supervisors through the files in their shared volume.
struct SupervisorFiles: SupervisorLink {
  let directory: SupervisorDirectory
  var prerequisites: [SupervisorDirectory] = []
  let time: any MonotonicTime
  let logger: Logger

  var lease: LocalGrant? {
    guard let lease = directory.lease.read() else { return nil }
    return lease.shifted(by: time.now - LocalGrant.now)
  }

  var hasRunningApplication: Bool { directory.hasRunningApplication }
  var isTerminating: Bool { directory.isTerminating }
  var hasPrerequisites: Bool {
    prerequisites.allSatisfy { $0.lease.read()?.isValid(at: LocalGrant.now) == true }
  }

  func publish(_ lease: LocalGrant) {
    // In this order, a pause between the two readings makes the deadlines earlier, never later.
    let sinceBoot = LocalGrant.now
    let offset = sinceBoot - time.now
    do {
      try directory.lease.write(lease.shifted(by: offset))
    } catch {
      logger.error("lease could not be published", metadata: ["reason": "\(error)"])
    }
  }

  func revoke() -> Bool {
    do {
      try directory.lease.remove()
      return true
    } catch {
      logger.error("lease could not be revoked", metadata: ["reason": "\(error)"])
      return false
    }
  }
}

extension LocalGrant {
  /// The same lease on a clock with another origin.
  fileprivate func shifted(by offset: Duration) -> LocalGrant {
    var lease = self
    lease.deadlines = deadlines.map { Deadlines(stop: $0.stop + offset, kill: $0.kill + offset) }
    return lease
  }
}
