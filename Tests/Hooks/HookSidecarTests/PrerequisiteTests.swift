import Coordination
import Core
import GrantFile
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A sidecar holds its lock only while the Pod holds those of the sidecars before it.
@Suite(.timeLimit(.minutes(2))) struct PrerequisiteTests {
  @Test func theLockIsHeldOnlyWhileThePrerequisitesAre() async throws {
    let fixture = LockSidecarFixture(prerequisites: ["other"])
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle(2)
      fixture.supervisors.hasPrerequisites = false
      // The first check, and then just under the timeout.
      for step in [Duration.milliseconds(100), .milliseconds(2900)] {
        fixture.time.advance(by: step)
        await fixture.time.settle(2)
        #expect(fixture.isHeld && fixture.supervisors.grant != nil)
      }
      fixture.time.advance(by: .milliseconds(100))
      await fixture.store.called(.release)
      await fixture.time.step(100)
      #expect(try await fixture.owner() == nil && fixture.supervisors.grant == nil)

      let count = fixture.supervisors.published.count
      fixture.supervisors.hasPrerequisites = true
      fixture.time.advance(by: .milliseconds(100))
      try await fixture.supervisors.waitForPublications(count + 1)
      #expect(fixture.supervisors.grant?.fencingToken == 2)
    }
  }

  @Test func aClaimIsReleasedIfThePrerequisitesNeverCome() async throws {
    let claimed = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3))
    let fixture = LockSidecarFixture(
      token: claimed.configuration.token, prerequisites: ["other"],
      beside: claimed)
    fixture.supervisors.hasPrerequisites = false
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(30)
      #expect(try await fixture.owner() == nil && fixture.supervisors.published.isEmpty)
    }
  }
}
