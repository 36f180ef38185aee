import Coordination
import Core
import GrantFile
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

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
    try await fixture.whileRunning { () async throws in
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
      #expect(
        fixture.supervisors.published.allSatisfy { $0 == PermitSidecarFixture.unlimitedGrant })
      #expect(fixture.supervisors.revocations == 0)
      fixture.queue.before { _ in }
    }
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  @Test func overlapIsLoggedAndCounted() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    try await fixture.whileRunning { () async throws in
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
    }
  }

  @Test func withoutAFreePermitTheGrantEndsUntilOneIsFree() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    try await fixture.whileRunning { () async throws in
      let others = try await fixture.expirePermit(length: 1, isTaken: true)
      #expect(fixture.isReady && fixture.supervisors.grant == PermitSidecarFixture.unlimitedGrant)
      await fixture.time.step()
      let now = fixture.time.now
      for _ in 0..<5 {
        #expect(!fixture.isHeld)
        #expect(fixture.supervisors.grant?.deadlines == .init(stop: now, kill: now + .seconds(2)))
        await fixture.time.step()
      }
      #expect(fixture.exposes("permit_held 0") && fixture.exposes("permit_lost_total 1"))
      let lines = fixture.logs.lines.filter { $0.hasPrefix("error: permit lost, and none is free") }
      #expect(lines.count == 1 && lines[0].contains("inFlight=1"))
      #expect(try await fixture.queue.inFlight().map(\.token) == others)
      #expect(try await fixture.locks.owner(PermitSidecarFixture.key) == nil)
      fixture.queue.releaseOccupied(others[0], of: 1)
      try await fixture.supervisors.waitForGrant(PermitSidecarFixture.unlimitedGrant)
      #expect(try await fixture.own().count == 1 && fixture.isReady)
    }
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  /// The application was stopped, so a restarted sidecar waits like that of a new Pod.
  @Test func afterTheFenceTheNextSidecarWaitsForItsTurn() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    var others: [Token] = []
    try await fixture.sidecar.crash {
      others = try await fixture.expirePermit(length: 1, isTaken: true)
      await fixture.time.step()
    }
    let next = PermitSidecarFixture(
      token: fixture.configuration.token, length: 1, beside: fixture)
    try await next.whileRunning { () async throws in
      await next.time.settle()
      #expect(!next.isHeld && !next.sidecar.status.isGateOpen)
      next.queue.releaseOccupied(others[0], of: 1)
      try await next.sidecar.status.waitForGate()
      #expect(next.isReady)
    }
  }

  /// The store fails again after reporting the loss, so it is unknown whether a permit is free.
  @Test(arguments: [ScriptedQueue.Operation.counts, .reconcile, .pop])
  func applicationKeepsRunningWhileNoPermitCanBeRequested(
    operation: ScriptedQueue.Operation
  ) async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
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
    }
  }

  @Test func applicationKeepsRunningWhileTheQueueLockIsUnavailable() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.locks.fail(.acquire)
    try await fixture.whileRunning { () async throws in
      try await fixture.expirePermit(isTaken: false)
      for _ in 0..<20 {
        await fixture.time.step()
        #expect(fixture.isReady)
      }
      fixture.locks.recover()
      await fixture.time.step()
      #expect(try await fixture.own().count == 1)
    }
  }
}
