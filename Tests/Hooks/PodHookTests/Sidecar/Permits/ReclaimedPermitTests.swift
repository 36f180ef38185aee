import Coordination
import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// A holder learns at its next heartbeat that its permit was reclaimed.
@Suite(.timeLimit(.minutes(2))) struct ReclaimedPermitTests {
  @Test func itTakesAnotherPermitAndIsHeldWithoutAGap() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.queue.before { operation in
      if ![.permit, .heartbeat].contains(operation) || fixture.sidecar.status.isGateOpen {
        #expect(fixture.isReady, "\(operation)")
      }
    }
    fixture.locks.before { #expect(fixture.isReady, "\($0)") }
    let ending = try await fixture.run { group async throws in
      try await fixture.expirePermit(isTaken: false)
      #expect(fixture.isReady)
      #expect(try await fixture.own() == [])
      await fixture.time.step()
      #expect(fixture.isReady)
      let own = try await fixture.own()
      #expect(own.count == 1 && own[0].token != fixture.configuration.token)
      #expect(own[0].holder?.owner == "ReplicaSet/app")
      // The new permit gets heartbeats like the first one.
      await fixture.time.step(2)
      #expect(try await fixture.own() == own)
      fixture.queue.before { _ in }
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned && fixture.exits.codes == [])
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  @Test func overlapIsLoggedAndCounted() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    _ = try await fixture.run { group async throws in
      let others = try await fixture.expirePermit(length: 1, isTaken: true)
      let retakenAt = fixture.time.now
      fixture.queue.releaseOccupied(others[0], of: 1)
      await fixture.time.step()
      let over = fixture.time.now - retakenAt
      #expect(over == .seconds(3))
      #expect(try await fixture.queue.numbers().overLength == over)
      #expect(fixture.isReady)
      #expect(
        fixture.logs.lines.contains {
          $0.hasPrefix("warning: permit was reclaimed") && $0.contains("overLengthSeconds=3.0")
        })
      await group.triggerGracefulShutdown()
    }
  }

  @Test func withoutAFreePermitTheFenceStopsTheApplication() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    var others: [Token] = []
    let ending = try await fixture.run { _ async throws in
      others = try await fixture.expirePermit(length: 1, isTaken: true)
      #expect(fixture.isReady && fixture.marker.read() != nil)
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
    }
    #expect(ending == .exited(42) && fixture.exits.codes == [42])
    #expect(!fixture.isHeld && fixture.marker.read() == nil)
    #expect(fixture.exposes("permit_held 0") && fixture.exposes("permit_lost_total 1"))
    #expect(!fixture.queue.calls.contains(.release))
    #expect(try await fixture.queue.inFlight().map(\.token) == others)
    #expect(
      fixture.logs.lines.contains {
        $0.hasPrefix("error: permit lost, and none is free") && $0.contains("inFlight=1")
      })
    try await expectNoLock(fixture)
  }

  /// After all containers have restarted, the sidecar waits like that of a new Pod.
  @Test func afterTheFenceTheNextSidecarWaitsForItsTurn() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    var others: [Token] = []
    _ = try await fixture.run { _ async throws in
      others = try await fixture.expirePermit(length: 1, isTaken: true)
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
    }
    let next = PermitSidecarFixture(
      token: fixture.configuration.token, length: 1, beside: fixture)
    let ending = try await next.run { group async throws in
      await next.time.settle()
      #expect(!next.isHeld && !next.sidecar.status.isGateOpen && next.exits.codes == [])
      next.queue.releaseOccupied(others[0], of: 1)
      await next.time.step()
      #expect(next.isReady)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
  }

  /// Without `restart-all`, the sidecar fails its probes and keeps trying.
  @Test(arguments: [(Fence.liveness, true), (.none, true), (.restartAll, false)])
  func withoutRestartAllTheProbeFailsUntilAPermitIsFree(fence: Fence, usesNativeSidecar: Bool)
    async throws
  {
    let fixture = try await PermitSidecarFixture.claimed(
      length: 1, fence: fence, usesNativeSidecar: usesNativeSidecar)
    let ending = try await fixture.run { group async throws in
      let others = try await fixture.expirePermit(length: 1, isTaken: true)
      #expect(fixture.isHeld)
      await fixture.time.step()
      for _ in 0..<5 {
        #expect(!fixture.isHeld && fixture.exits.codes == [])
        await fixture.time.step()
      }
      #expect(fixture.logs.lines.count { $0.contains("permit lost, and none is free") } == 1)
      #expect(try await fixture.queue.inFlight().map(\.token) == others)
      // It has polled about once per second since the loss.
      let seconds = try #require(fixture.value("permit_over_length_seconds_total"))
      #expect((3...8).contains(seconds))
      fixture.queue.releaseOccupied(others[0], of: 1)
      await fixture.time.step()
      #expect(fixture.isHeld && fixture.sidecar.status.isGateOpen == usesNativeSidecar)
      #expect(try await fixture.own().count == 1)
      await group.triggerGracefulShutdown()
      if !usesNativeSidecar {
        await fixture.time.settle(2)
        fixture.time.advance(by: .seconds(9))
      }
    }
    #expect(ending == .returned && fixture.exits.codes == [])
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  /// The store fails again after reporting the loss, so it is unknown whether a permit is free.
  @Test(arguments: [ScriptedQueue.Operation.counts, .reconcile, .pop])
  func applicationKeepsRunningWhileNoPermitCanBeRequested(
    operation: ScriptedQueue.Operation
  ) async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    let ending = try await fixture.run { group async throws in
      try await fixture.expirePermit(isTaken: false)
      fixture.queue.fail(operation)
      for _ in 0..<50 {
        await fixture.time.step()
        #expect(fixture.isReady)
      }
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().count == 1)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned && fixture.exits.codes == [])
  }

  @Test func applicationKeepsRunningWhileTheQueueLockIsUnavailable() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.locks.fail(.acquire)
    _ = try await fixture.run { group async throws in
      try await fixture.expirePermit(isTaken: false)
      for _ in 0..<20 {
        await fixture.time.step()
        #expect(fixture.isReady)
      }
      fixture.locks.recover()
      await fixture.time.step()
      #expect(try await fixture.own().count == 1)
      await group.triggerGracefulShutdown()
    }
  }

  private func expectNoLock(_ fixture: PermitSidecarFixture) async throws {
    #expect(try await fixture.locks.owner(PermitSidecarFixture.key) == nil)
  }
}
