import Coordination
import Core
import GrantFile

@testable import HookSidecar

/// In-memory supervisors, which do only what a test tells them to.
final class MemorySupervisors: SupervisorLink {
  private struct State {
    var grant: LocalGrant?
    var history = GrantHistory.initial
    var published: [LocalGrant] = []
    var revocations = 0
    var isRunning = false
    var areHelpers = false
    var isWaiting = true
    var awaitsNextContainer = false
    var isTerminating = false
    var hasPrerequisites = true
    var firstTerm: UInt64?
    var isOutdated = false
    var isFull = false
    var startsAtRevocation = false
    var beforePublishing: @Sendable () -> Void = {}
  }

  private let state = Observed(State())

  var grant: LocalGrant? { state.current.grant }
  var history: GrantHistory { state.current.history }
  var published: [LocalGrant] { state.current.published }
  var revocations: Int { state.current.revocations }
  var hasRunningApplication: Bool {
    get { state.current.isRunning }
    set { state.update { $0.isRunning = newValue } }
  }
  var runsOnlyHelpers: Bool {
    get { !state.current.isRunning || state.current.areHelpers }
    set { state.update { $0.areHelpers = newValue } }
  }
  var hasWaitingApplication: Bool {
    get { state.current.isWaiting }
    set { state.update { $0.isWaiting = newValue } }
  }
  var awaitsNextContainer: Bool {
    get { state.current.awaitsNextContainer }
    set { state.update { $0.awaitsNextContainer = newValue } }
  }

  var isTerminating: Bool {
    get { state.current.isTerminating }
    set { state.update { $0.isTerminating = newValue } }
  }
  var hasPrerequisites: Bool {
    get { state.current.hasPrerequisites }
    set { state.update { $0.hasPrerequisites = newValue } }
  }
  /// Whether the volume is full, so that nothing is remembered or published.
  var isFull: Bool {
    get { state.current.isFull }
    set { state.update { $0.isFull = newValue } }
  }

  var firstTerm: UInt64? { state.current.firstTerm }
  var isOutdated: Bool { state.current.isOutdated }

  func markOutdated() { state.update { $0.isOutdated = true } }

  /// Starts the application under the present grant, in a Pod that can keep data.
  func runAndKeepData() {
    state.update {
      $0.firstTerm = $0.firstTerm ?? $0.grant?.term
      $0.isRunning = true
    }
  }

  func remember(_ record: LockRecord) {
    if !isFull { state.update { $0.history = .acquired(record) } }
  }

  /// Forgets everything but the first run, as the Pod's memory volumes do when its node reboots.
  func reboot() { state.update { $0 = State(firstTerm: $0.firstTerm) } }

  func publish(_ grant: LocalGrant) {
    state.current.beforePublishing()
    if isFull { return }
    state.update {
      $0.grant = grant
      $0.published.append(grant)
    }
  }

  func revoke() -> Bool {
    state.update {
      $0.grant = nil
      $0.history = .revoked
      $0.revocations += 1
      if $0.startsAtRevocation { $0.isRunning = true }
    }
    return true
  }

  /// Runs a closure before every publication.
  func beforePublishing(_ hook: @escaping @Sendable () -> Void) {
    state.update { $0.beforePublishing = hook }
  }

  /// Simulates a container that restarts at the worst moment.
  func startApplicationAtRevocation() { state.update { $0.startsAtRevocation = true } }

  func waitForRevocation() async throws {
    _ = try await state.first { $0.revocations > 0 ? true : nil }
  }

  func waitForPublications(_ count: Int) async throws {
    _ = try await state.first { $0.published.count >= count ? true : nil }
  }

  func waitForGrant(_ grant: LocalGrant) async throws {
    _ = try await state.first { $0.grant == grant ? true : nil }
  }
}
