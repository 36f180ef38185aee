import Core
import GrantFile
import Synchronization

@testable import PodHook

/// An in-memory start marker.
final class MemoryMarker: StartMarker {
  private let giveUpAt = Mutex<Duration?>(nil)

  func read() -> Duration? { giveUpAt.withLock { $0 } }
  func write(giveUpAt moment: Duration) { giveUpAt.withLock { $0 = moment } }
  func erase() { giveUpAt.withLock { $0 = nil } }
}

/// Records exit codes instead of exiting.
final class MemoryExits: Sendable {
  private let noted = Mutex<[Int32]>([])

  var codes: [Int32] { noted.withLock { $0 } }
  func note(_ code: Int32) { noted.withLock { $0.append(code) } }
}

/// In-memory supervisors, which do only what a test tells them to.
final class MemorySupervisors: SupervisorLink {
  private struct State {
    var lease: LocalGrant?
    var published: [LocalGrant] = []
    var revocations = 0
    var isRunning = false
    var isTerminating = false
    var hasPrerequisites = true
    var startsAtRevocation = false
  }

  private let state = Observed(State())

  var lease: LocalGrant? { state.current.lease }
  var published: [LocalGrant] { state.current.published }
  var revocations: Int { state.current.revocations }
  var hasRunningApplication: Bool {
    get { state.current.isRunning }
    set { state.update { $0.isRunning = newValue } }
  }

  var isTerminating: Bool {
    get { state.current.isTerminating }
    set { state.update { $0.isTerminating = newValue } }
  }
  var hasPrerequisites: Bool {
    get { state.current.hasPrerequisites }
    set { state.update { $0.hasPrerequisites = newValue } }
  }

  func publish(_ lease: LocalGrant) {
    state.update {
      $0.lease = lease
      $0.published.append(lease)
    }
  }

  func revoke() -> Bool {
    state.update {
      $0.lease = nil
      $0.revocations += 1
      if $0.startsAtRevocation { $0.isRunning = true }
    }
    return true
  }

  /// Simulates a container that restarts at the worst moment.
  func startApplicationAtRevocation() { state.update { $0.startsAtRevocation = true } }

  func waitForRevocation() async throws {
    _ = try await state.first { $0.revocations > 0 ? true : nil }
  }

  func waitForPublications(_ count: Int) async throws {
    _ = try await state.first { $0.published.count >= count ? true : nil }
  }

  func waitForLease(_ lease: LocalGrant) async throws {
    _ = try await state.first { $0.lease == lease ? true : nil }
  }
}
