import Coordination
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// The sidecar restarts while the application is running.
@Suite(.timeLimit(.minutes(2))) struct PermitRestartTests {
  /// The replacement for a sidecar that crashed after opening the gate.
  private func successor(
    of before: PermitSidecarFixture, length: Int = 2, fence: Fence = .restartAll
  ) -> PermitSidecarFixture {
    PermitSidecarFixture(
      token: before.configuration.token, length: length, fence: fence, beside: before)
  }

  @Test func resumesTheSamePermit() async throws {
    let before = try await PermitSidecarFixture.claimed(length: 1)
    await before.crash()
    #expect(before.marker.read() != nil)
    before.time.advance(by: .seconds(90))
    let fixture = successor(of: before, length: 1)
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      let own = try await fixture.own()
      #expect(own.map(\.token) == [before.configuration.token])
      #expect(own.first?.heartbeatAge == .zero)
      #expect(fixture.exposes("permit_sidecar_crashes_total 1"))
      #expect(fixture.exposes("permit_lost_total 0"))
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  /// With `policy: wait`, or after a reclaim, the token in the manifest is not the one that is
  /// held.
  @Test func findsThePreviousSidecarsPermit() async throws {
    let before = PermitSidecarFixture(length: 1)
    await before.crash()
    let token = try #require(try await before.own().first?.token)
    #expect(token != before.configuration.token)
    let fixture = successor(of: before, length: 1)
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [token])
      // The loss, if there was one, is not this sidecar's.
      #expect(fixture.exposes("permit_lost_total 0"))
      #expect(fixture.locks.calls.count { $0 == .acquire } == 1)
      await fixture.time.step(2)
      #expect(try await fixture.own().first?.heartbeatAge == .zero)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned && fixture.exits.codes == [])
    #expect(try await fixture.queue.numbers().inFlight == 0)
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
      fixture.marker.write(giveUpAt: .zero)
      _ = try await fixture.run { group async throws in
        await fixture.time.settle()
        #expect(fixture.isReady && fixture.sidecar.status.lastToken == token)
        await group.triggerGracefulShutdown()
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
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isReady && fixture.exits.codes == [])
      let own = try await fixture.own()
      #expect(own.count == 1 && own[0].token != before.configuration.token)
      #expect(fixture.exposes("permit_lost_total 1"))
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  @Test func fencesIfThePermitIsLostAndNoneIsFree() async throws {
    let before = try await PermitSidecarFixture.claimed(length: 1)
    await before.crash()
    before.time.advance(by: .seconds(121))
    let others = try await before.queue.occupy(length: 1)
    let fixture = successor(of: before, length: 1)
    #expect(try await fixture.run { _ in } == .exited(42))
    #expect(fixture.exits.codes == [42])
    #expect(!fixture.isHeld && fixture.marker.read() == nil)
    #expect(!fixture.queue.calls.contains(.release))
    #expect(try await fixture.queue.inFlight().map(\.token) == others)
  }

  @Test func livenessFenceFailsTheProbeAndWaits() async throws {
    let before = try await PermitSidecarFixture.claimed(length: 1, fence: .liveness)
    await before.crash()
    before.time.advance(by: .seconds(121))
    let others = try await before.queue.occupy(length: 1)
    let fixture = successor(of: before, length: 1, fence: .liveness)
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld && fixture.exits.codes == [])
      fixture.queue.releaseOccupied(others[0], of: 1)
      await fixture.time.step()
      #expect(fixture.isReady)
      await group.triggerGracefulShutdown()
    }
  }

  /// The application is running, and an unavailable store must not stop it.
  @Test func waitsForTheStoreWithoutFencing() async throws {
    let before = try await PermitSidecarFixture.claimed()
    await before.crash()
    let fixture = successor(of: before)
    fixture.queue.fail(.permit, .heartbeat)
    let ending = try await fixture.run { group async throws in
      await fixture.time.step(50)
      // The application's liveness probes succeed until the store reports a loss.
      #expect(fixture.isReady && fixture.exposes("permit_held 1"))
      #expect(fixture.exits.codes == [] && fixture.marker.read() != nil)
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [before.configuration.token])
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  /// If its store or probe server stops, the sidecar exits and leaves the permit to its
  /// replacement.
  @Test func abortNeitherReleasesNorFences() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.sidecar.abort("probes", CancellationError())
      #expect(fixture.exits.codes == [1])
      #expect(fixture.isReady && fixture.marker.read() != nil)
      #expect(!fixture.queue.calls.contains(.release))
      #expect(try await fixture.own().count == 1)
      await group.triggerGracefulShutdown()
    }
    #expect(fixture.marker.read() == nil)
  }

  @Test func ordinarySidecarAssumesARunningApplication() async throws {
    let before = PermitSidecarFixture(length: 1, usesNativeSidecar: false)
    await before.crash()
    let token = try #require(try await before.own().first?.token)
    let fixture = PermitSidecarFixture(length: 1, usesNativeSidecar: false, beside: before)
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isHeld && !fixture.sidecar.status.isGateOpen)
      #expect(try await fixture.own().map(\.token) == [token])
      await group.triggerGracefulShutdown()
      await fixture.time.settle(2)
      fixture.time.advance(by: .seconds(9))
    }
  }
}
