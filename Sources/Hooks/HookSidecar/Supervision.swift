import Coordination
import Core
import GrantFile

/// Decides when a sidecar may, or must, release its lock or permit.
///
/// A published grant is a promise to the supervisors. Before a release it is therefore revoked, and
/// every application must have stopped.
struct Supervision: Sendable {
  /// How often to check whether the applications have stopped. This delay is part of a handover.
  private static let applicationPollInterval = Duration.milliseconds(10)
  /// How long supervisors have to notice a revoked grant and kill their applications.
  private static let revocationTimeout = Duration.seconds(1)
  /// As much as the kubelet leaves an application whose preStop hook used up the grace period.
  private static let lastSignalMargin = Duration.seconds(2)
  private static let prerequisitePollInterval = Duration.milliseconds(100)
  /// How long a prerequisite may be missing. It covers the start of the other sidecar, and the time
  /// that a fenced application has to stop.
  private static let prerequisiteTimeout = Duration.seconds(3)

  let supervisors: any SupervisorLink
  let time: any TimeSource

  /// Runs `hold` whenever the Pod has the prerequisites: the locks and permits of the sidecars that
  /// start before this one. Ends only by throwing.
  ///
  /// All Pods thus acquire in the same order. Otherwise two of them could deadlock, each holding
  /// what the other waits for.
  ///
  /// - Parameter suspend: Called when a prerequisite is missing, with whether a release is safe.
  func run(
    _ hold: @escaping @Sendable () async throws -> Void, suspend: (_ mayRelease: Bool) async -> Void
  ) async throws {
    while true {
      if try await waitForPrerequisites() {
        try await withThrowingTaskGroup(of: Void.self) { group in
          group.addTask { try await hold() }
          group.addTask {
            repeat {
              try await time.sleep(for: Self.prerequisitePollInterval)
            } while try await waitForPrerequisites()
          }
          defer { group.cancelAll() }
          try await group.next()
        }
      }
      await suspend(await revokeAndConfirm())
      while try await !waitForPrerequisites() {}
    }
  }

  /// Returns whether the sidecar may release as it exits.
  ///
  /// A running application keeps its grant. In that case only the sidecar is being stopped, for
  /// example for an image update, and the next sidecar resumes the renewals.
  func prepareForFinalRelease() async -> Bool {
    guard !Task.isCancelled, !supervisors.hasRunningApplication else { return false }
    // A container can still restart between that check and the revocation.
    return await revokeAndConfirm()
  }

  /// Waits until no application runs, or until the instant `limit`.
  func waitForApplications(until limit: Duration) async throws {
    while supervisors.hasRunningApplication, time.now < limit {
      try await time.sleep(for: Self.applicationPollInterval)
    }
  }

  /// Makes the supervisors send the stop signal, and waits until the applications have exited or the
  /// instant `limit` has come. This never extends the grant.
  ///
  /// If the kubelet has begun to stop the Pod, the signal comes only just before the kill, because
  /// many applications abort their shutdown at a second one.
  func stopApplications(killingAt limit: Duration) async {
    guard var grant = supervisors.grant else { return }
    let kill = min(limit, grant.deadlines?.kill ?? limit)
    let stop = supervisors.isTerminating ? kill - Self.lastSignalMargin : min(time.now, kill)
    grant.deadlines = .init(stop: min(stop, grant.deadlines?.stop ?? stop), kill: kill)
    supervisors.publish(grant)
    try? await waitForApplications(until: kill)
  }

  /// Revokes the grant, and returns whether no application runs or can start.
  func revokeAndConfirm() async -> Bool {
    guard supervisors.revoke() else { return false }
    try? await waitForApplications(until: time.now + Self.revocationTimeout)
    return !supervisors.hasRunningApplication
  }

  /// Returns `false` if a prerequisite is still missing after the timeout.
  private func waitForPrerequisites() async throws -> Bool {
    let limit = time.now + Self.prerequisiteTimeout
    while !supervisors.hasPrerequisites {
      guard time.now < limit else { return false }
      try await time.sleep(for: Self.prerequisitePollInterval)
    }
    return true
  }
}
