import Coordination
import Core
import GrantFile
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct PermitReleaseTests {
  private func expectAllAreBack(_ fixture: PermitSidecarFixture, of length: Int) async throws {
    let numbers = try await fixture.queue.numbers()
    #expect(numbers.inFlight == 0 && numbers.free == length)
  }

  @Test func withoutARunningApplicationThePermitIsReleasedAtOnce() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { await fixture.time.settle() }
    #expect(fixture.time.now == .seconds(1000))
    #expect(!fixture.isHeld && fixture.supervisors.grant == nil)
    #expect(fixture.queue.calls.last == .release)
    #expect(fixture.exposes("permit_released_total 1") && fixture.exposes("permit_held 0"))
    try await expectAllAreBack(fixture, of: 2)
  }

  @Test func releaseWithALostResponseReturnsOnePermit() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.queue.loseResponses(to: .release)
      await group.triggerGracefulShutdown()
      await fixture.queue.called(.release)
      await fixture.time.settle()
      fixture.queue.recover()
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
    }
    #expect(fixture.queue.calls.count { $0 == .release } == 2)
    try await expectAllAreBack(fixture, of: 2)
  }

  @Test func waiterDoesNotReleaseOtherHolders() async throws {
    let fixture = PermitSidecarFixture()
    let others = try await fixture.queue.occupy(length: 2)
    try await fixture.whileRunning { await fixture.time.settle() }
    #expect(fixture.exposes("permit_released_total 0"))
    #expect(Set(try await fixture.queue.inFlight().map(\.token)) == Set(others))
  }

  /// A Pod that is deleted before its sidecar reached the store leaves no claim behind.
  @Test(arguments: [ScriptedQueue.Operation.permit, .heartbeat])
  func claimThatWasNeverTakenOverIsReleased(
    operation: ScriptedQueue.Operation
  ) async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.queue.fail(operation)
    try await fixture.whileRunning { await fixture.time.settle() }
    // A claim has no UID, so its token alone releases it.
    let claims = try await fixture.queue.inFlight()
    #expect(claims == [])
  }

  @Test func reacquiredPermitIsReleased() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      try await fixture.expirePermit(isTaken: false)
      await fixture.time.step()
      #expect(try await fixture.own().count == 1)
    }
    try await expectAllAreBack(fixture, of: 2)
  }

  /// The sidecar has restarted and the store has not responded yet.
  @Test func previousSidecarsPermitIsReleased() async throws {
    let before = PermitSidecarFixture()
    await before.crash()
    #expect(try await before.own().count == 1)
    let fixture = PermitSidecarFixture(beside: before)
    fixture.queue.fail(.permit)
    try await fixture.whileRunning { await fixture.time.settle() }
    try await expectAllAreBack(fixture, of: 2)
  }

  /// The loss is counted even though the Pod stopped before it noticed.
  @Test func reclaimedHolderReleasesNoOtherPermit() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    var others: [Token] = []
    try await fixture.whileRunning {
      others = try await fixture.expirePermit(length: 1, isTaken: true)
    }
    #expect(try await fixture.queue.inFlight().map(\.token) == others)
    #expect(try await fixture.queue.numbers().lost == 1)
    #expect(fixture.logs.lines.contains { $0.contains("permit was gone before it was released") })
    #expect(fixture.exposes("permit_released_total 0"))
  }
}
