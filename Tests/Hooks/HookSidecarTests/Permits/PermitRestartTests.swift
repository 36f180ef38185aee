import Coordination
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// The sidecar restarts while the application is running.
@Suite(.timeLimit(.minutes(2))) struct PermitRestartTests {
  /// The replacement for a sidecar that crashed after opening the gate.
  private func successor(
    of before: PermitSidecarFixture, length: Int = 2
  ) -> PermitSidecarFixture {
    PermitSidecarFixture(
      token: before.configuration.token, length: length, beside: before)
  }

  @Test func resumesTheSamePermit() async throws {
    let before = try await PermitSidecarFixture.claimed(length: 1)
    await before.crash()
    #expect(before.supervisors.grant == PermitSidecarFixture.unlimitedGrant)
    before.time.advance(by: .seconds(90))
    let fixture = successor(of: before, length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      let own = try await fixture.own()
      #expect(own.map(\.token) == [before.configuration.token])
      #expect(own.first?.renewalAge == .zero)
      #expect(fixture.exposes("permit_sidecar_crashes_total 1"))
      #expect(fixture.exposes("permit_lost_total 0"))
    }
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  /// A failover of Redis can lose the write that bound the claim.
  @Test func bindsAClaimUnderWhichTheApplicationRuns() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    fixture.supervisors.publish(PermitSidecarFixture.unlimitedGrant)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(try await fixture.own().map(\.token) == [fixture.configuration.token])
    }
  }

  /// With `policy: wait`, or after a reclaim, the token in the manifest is not the one that is
  /// held.
  @Test func findsThePreviousSidecarsPermit() async throws {
    let before = PermitSidecarFixture(length: 1)
    await before.crash()
    let token = try #require(try await before.own().first?.token)
    #expect(token != before.configuration.token)
    let fixture = successor(of: before, length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [token])
      // The loss, if there was one, is not this sidecar's.
      #expect(fixture.exposes("permit_lost_total 0"))
      #expect(fixture.locks.calls.count { $0 == .acquire } == 1)
      await fixture.time.step(2)
      #expect(try await fixture.own().first?.renewalAge == .zero)
    }
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  /// Nothing says whether the permit was being released, and it must not block its own Pod.
  @Test(arguments: [true, false])
  func replacesItsPermitAfterARebootOfTheNode(isClaimed: Bool) async throws {
    let before = isClaimed ? try await PermitSidecarFixture.claimed(length: 1) : .init(length: 1)
    await before.crash()
    let token = try #require(try await before.own().first?.token)
    before.supervisors.reboot()
    let fixture = successor(of: before, length: 1)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      let own = try await fixture.own()
      #expect(own.count == 1 && own[0].token != token)
    }
  }

  /// Two sidecars of one Pod, such as those of two variants, may share a key.
  @Test func ignoresOtherSidecarsPermits() async throws {
    let before = PermitSidecarFixture()
    let beside = PermitSidecarFixture(token: Token("beside"), beside: before)
    await before.crash()
    await beside.crash()
    #expect(try await before.own().count == 2)
    for fixture in [successor(of: beside), successor(of: before)] {
      let id = fixture.configuration.token.publicID
      let permit = try await before.own().first { $0.holder?.claimID == id }
      let token: Token = try #require(permit?.token)
      fixture.supervisors.publish(PermitSidecarFixture.unlimitedGrant)
      try await fixture.whileRunning { () async throws in
        await fixture.time.settle()
        #expect(fixture.isReady && fixture.sidecar.status.lastToken == token)
      }
      #expect(try await !before.own().contains { $0.token == token })
    }
    #expect(try await before.queue.numbers().inFlight == 0)
  }

  @Test func replacesALostPermitWithAFreeOne() async throws {
    let before = try await PermitSidecarFixture.claimed()
    await before.crash()
    before.time.advance(by: .seconds(121))
    try await before.queue.settleNow(length: 2)
    let fixture = successor(of: before)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      let own = try await fixture.own()
      #expect(own.count == 1 && own[0].token != before.configuration.token)
      #expect(fixture.exposes("permit_lost_total 1"))
    }
  }

  @Test func stopsTheApplicationIfThePermitIsLostAndNoneIsFree() async throws {
    let before = try await PermitSidecarFixture.claimed(length: 1)
    await before.crash()
    before.time.advance(by: .seconds(121))
    let others = try await before.queue.occupy(length: 1)
    let fixture = successor(of: before, length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld && fixture.supervisors.grant?.deadlines?.stop == fixture.time.now)
      #expect(try await fixture.queue.inFlight().map(\.token) == others)
      fixture.queue.releaseOccupied(others[0], of: 1)
      try await fixture.supervisors.waitForGrant(PermitSidecarFixture.unlimitedGrant)
      #expect(fixture.isReady)
    }
  }

  /// The application is running, and an unavailable store must not stop it.
  @Test func waitsForTheStoreWithoutFencing() async throws {
    let before = try await PermitSidecarFixture.claimed()
    await before.crash()
    let fixture = successor(of: before)
    fixture.queue.fail(.permit, .heartbeat)
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(300)
      // The permit counts as held until the store reports a loss.
      #expect(fixture.isReady && fixture.exposes("permit_held 1"))
      #expect(fixture.supervisors.grant == PermitSidecarFixture.unlimitedGrant)
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [before.configuration.token])
    }
  }
}
