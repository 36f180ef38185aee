import Coordination
import GrantFile
@testable import HookSidecar

/// The files that a Pod's sidecar shares with its supervisor. They are in memory, so a reboot
/// erases them.
// Confined to the scheduler's thread.
final class SharedVolume: @unchecked Sendable {
  /// The Pod's `RunRecord`, which has a volume of its own.
  final class Runs: @unchecked Sendable {
    var firstTerm: UInt64?
    var isOutdated = false
  }

  /// A sidecar's view, which takes the place of `SupervisorFiles`.
  struct Link: SupervisorLink {
    let volume: SharedVolume
    let sidecar: SimulatedProcess

    var grant: LocalGrant? { volume.grant }
    var history: GrantHistory { volume.history }
    var hasRunningApplication: Bool { volume.hasRunningReport }
    var hasWaitingApplication: Bool { volume.hasWaitingReport }
    var isTerminating: Bool { volume.isTerminating }
    var hasPrerequisites: Bool { true }
    var firstTerm: UInt64? { volume.runs?.firstTerm }
    var isOutdated: Bool { volume.runs?.isOutdated == true }
    private var canWrite: Bool { sidecar.isAlive && !volume.isFull }

    func markOutdated() { if canWrite { volume.runs?.isOutdated = true } }

    func remember(_ record: LockRecord) { if canWrite { volume.history = .acquired(record) } }

    func publish(_ grant: LocalGrant) {
      guard canWrite else { return }
      volume.grant = grant
      volume.onPublish()
    }

    func revoke() -> Bool {
      if sidecar.isAlive {
        volume.grant = nil
        volume.onRevoke()
      }
      if canWrite { volume.history = .revoked }
      return canWrite
    }
  }

  private(set) var grant: LocalGrant?
  private var history = GrantHistory.initial
  /// Nil unless the webhook has added that volume.
  var runs: Runs?
  var hasRunningReport = false
  var hasWaitingReport = false
  /// Set by the sidecar's preStop hook.
  var isTerminating = false
  /// Whether files can only be removed.
  var isFull = false
  var onPublish: () -> Void = {}
  var onRevoke: () -> Void = {}
}
