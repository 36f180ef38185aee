import Coordination
import Core
import GrantFile
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// The permit sidecar with the `supervisor` fence.
@Suite(.timeLimit(.minutes(2))) struct SupervisedPermitTests {
  private static let unlimited = LocalGrant(term: 0)

  @Test func neitherAnOutageNorAReplacedPermitInterruptsTheLease() async throws {
    let fixture = try await PermitSidecarFixture.claimed(fence: .supervisor)
    _ = try await fixture.run { group async throws in
      try await fixture.expirePermit(isTaken: false)
      #expect(fixture.supervisors.lease == Self.unlimited)
      await fixture.time.step()
      #expect(try await fixture.own().count == 1)
      #expect(fixture.supervisors.published.allSatisfy { $0 == Self.unlimited })
      #expect(fixture.supervisors.revocations == 0)
      await group.triggerGracefulShutdown()
    }
    #expect(fixture.supervisors.lease == nil)
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  @Test func aLostPermitEndsTheLeaseUntilAnotherIsFree() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1, fence: .supervisor)
    let ending = try await fixture.run { group async throws in
      let others = try await fixture.expirePermit(length: 1, isTaken: true)
      await fixture.time.step()
      let now = fixture.time.now
      #expect(fixture.supervisors.lease?.deadlines == .init(stop: now, kill: now + .seconds(2)))
      #expect(!fixture.isHeld && fixture.exposes("permit_lost_total 1"))
      fixture.queue.releaseOccupied(others[0], of: 1)
      while !fixture.isHeld { await fixture.time.step() }
      try await fixture.supervisors.waitForLease(Self.unlimited)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned && fixture.exits.codes.isEmpty)
  }

  @Test func aRestartedSidecarKeepsTheLeaseWithoutTheStore() async throws {
    let before = try await PermitSidecarFixture.claimed(fence: .supervisor)
    await before.crash()
    let fixture = PermitSidecarFixture(
      token: before.configuration.token, fence: .supervisor, beside: before)
    fixture.queue.fail(.permit, .heartbeat)
    _ = try await fixture.run { group async throws in
      await fixture.time.step(300)
      #expect(fixture.isReady && fixture.supervisors.lease == Self.unlimited)
      fixture.queue.recover()
      await group.triggerGracefulShutdown()
    }
  }

  @Test func anApplicationThatOutlivesTheSidecarKeepsItsPermit() async throws {
    let fixture = try await PermitSidecarFixture.claimed(fence: .supervisor, grace: .seconds(3))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = true
      await group.triggerGracefulShutdown()
      await fixture.time.settle(2)
      fixture.time.advance(by: .seconds(3))
    }
    #expect(fixture.supervisors.lease == Self.unlimited)
    #expect(try await fixture.own().count == 1)
  }
}
