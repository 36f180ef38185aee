import Coordination
import GrantFile
import TestSupport
import Testing

@testable import HookSidecar

/// A write to the volume that the sidecar shares with the supervisors fails.
@Suite(.timeLimit(.minutes(2))) struct FullVolumeTests {
  @Test func aLockIsPublishedAndSavedAtItsNextRenewal() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.supervisors.isFull = true
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.supervisors.grant == nil)
      fixture.supervisors.isFull = false
      await fixture.time.step()
      #expect(fixture.supervisors.grant?.fencingToken == 1)
      let record = try #require(try await fixture.owner()?.record)
      #expect(fixture.supervisors.history == .acquired(record))
    }
  }

  @Test func aPermitIsPublishedAtItsNextHeartbeat() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.supervisors.isFull = true
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.supervisors.grant == nil)
      fixture.supervisors.isFull = false
      await fixture.time.step()
      #expect(fixture.supervisors.grant == PermitSidecarFixture.unlimitedGrant)
    }
  }

  @Test func theGrantOfALostPermitIsRemovedIfItCannotBeEnded() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    try await fixture.whileRunning { () async throws in
      _ = try await fixture.expirePermit(length: 1, isTaken: true)
      fixture.supervisors.isFull = true
      await fixture.time.step()
      #expect(!fixture.isHeld && fixture.supervisors.grant == nil)
    }
  }
}
