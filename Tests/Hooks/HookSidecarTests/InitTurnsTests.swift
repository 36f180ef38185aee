import Coordination
import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A sidecar whose Pod guards only init containers holds the lock only while they need it.
@Suite(.timeLimit(.minutes(2))) struct InitTurnsTests {
  private let fixture = LockSidecarFixture(podInfo: Observed([.condition: ""]), isInitOnly: true)
  private var supervisors: MemorySupervisors { fixture.supervisors }

  private func pass(_ duration: Duration, _ sidecar: SteppedSidecar) throws {
    let end = fixture.time.now + duration
    while fixture.time.now < end { try sidecar.step() }
  }

  /// Lets a container wait for the lock, run for a second, and end.
  private func runContainer(_ sidecar: SteppedSidecar, isFollowed: Bool = false) throws {
    supervisors.hasWaitingApplication = true
    try pass(InitTurns.idleInterval, sidecar)
    #expect(supervisors.grant != nil)
    supervisors.hasRunningApplication = true
    supervisors.hasWaitingApplication = false
    try pass(.seconds(1), sidecar)
    supervisors.awaitsNextContainer = isFollowed
    supervisors.hasRunningApplication = false
    try pass(InitTurns.interval, sidecar)
  }

  @Test func eachRunHasItsOwnGrantAndNothingIsRequestedInBetween() async throws {
    supervisors.hasWaitingApplication = false
    try SteppedSidecar.run(fixture) { sidecar in
      for fencingToken in [1, 2] as [UInt64] {
        let calls = fixture.store.calls.count
        try pass(.seconds(120), sidecar)
        #expect(fixture.store.calls.count == calls)
        try runContainer(sidecar)
        #expect(supervisors.published.last?.fencingToken == fencingToken)
        #expect(supervisors.grant == nil)
      }
    }
    #expect(try await fixture.owner() == nil)
  }

  @Test func theLockIsKeptForTheNextContainerButNotForEver() async throws {
    try SteppedSidecar.run(fixture) { sidecar in
      try runContainer(sidecar, isFollowed: true)
      try pass(InitTurns.pauseLimit - .seconds(1), sidecar)
      #expect(fixture.isHeld)
      try pass(.seconds(2), sidecar)
      #expect(!fixture.isHeld)
    }
    #expect(try await fixture.owner() == nil)
  }

  @Test(arguments: [true, false])
  func aRestartedSidecarFinishesTheTurn(stillRuns: Bool) async throws {
    SteppedSidecar.run(fixture) { _ in #expect(fixture.isHeld) }
    supervisors.hasWaitingApplication = false
    supervisors.hasRunningApplication = stillRuns
    let next = LockSidecarFixture(isInitOnly: true, beside: fixture)
    try SteppedSidecar.run(next) { try pass(.seconds(1), $0) }
    #expect((try await fixture.owner() != nil) == stillRuns)
  }

  @Test func aPodThatHasStartedStopsWithoutTheStore() async throws {
    supervisors.hasWaitingApplication = false
    try await fixture.whileRunning { await fixture.time.settle() }
    #expect(fixture.store.calls == [])
  }
}
