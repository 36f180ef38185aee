import Coordination
import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct PermitHandOverTests {
  @Test func theClaimIsBoundAndThenTheGateOpens() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.queue.before { operation in
      if operation == .heartbeat { #expect(!fixture.isHeld && !fixture.sidecar.status.isGateOpen) }
    }
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(fixture.queue.calls == [.permit, .heartbeat])
      // Taking over a claim does not need the lock on the permit queue.
      #expect(fixture.locks.calls == [])
      let permit = try #require(try await fixture.own().first)
      #expect(permit.token == fixture.configuration.token && permit.renewalAge == .zero)
      // The owner and start time are kept from admission.
      var holder = Holder(
        pod: "app-0", podUID: PermitSidecarFixture.uid, node: "node-1", owner: "ReplicaSet/app",
        since: LockSidecarFixture.today - 5)
      holder.claimID = permit.token.publicID
      #expect(permit.holder == holder)
      #expect(fixture.supervisors.grant == PermitSidecarFixture.unlimitedGrant)
    }
  }

  /// The claim is stale, but no request has reclaimed it.
  @Test func unreclaimedClaimIsStillValid() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    fixture.time.advance(by: .seconds(500))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [fixture.configuration.token])
    }
  }

  @Test func expiredClaimIsReplacedByAFreePermit() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    fixture.time.advance(by: .seconds(121))
    try await fixture.queue.settleNow(length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      let own = try await fixture.own()
      #expect(own.count == 1 && own[0].token != fixture.configuration.token)
      #expect(own[0].holder?.since == fixture.time.unixSeconds && own[0].holder?.node == "node-1")
    }
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  /// The application has not started, so there is nothing to stop.
  @Test func reissuedClaimKeepsTheGateClosed() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    fixture.time.advance(by: .seconds(121))
    let others = try await fixture.queue.occupy(length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      for _ in 0..<5 {
        let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
        #expect(pause >= .milliseconds(800) && pause <= .milliseconds(1200))
        #expect(!fixture.isHeld && !fixture.sidecar.status.isGateOpen)
        await fixture.time.step()
      }
      #expect(fixture.supervisors.grant == nil)
      let lines = fixture.logs.lines.filter { $0.contains("waiting for a permit") }
      #expect(lines.count == 1 && lines[0].contains("inFlight=1 key=demo/k length=1"))
      // Waiters check for a free permit without taking the lock on the permit queue.
      #expect(fixture.locks.calls == [])
      fixture.queue.releaseOccupied(others[0], of: 1)
      await fixture.time.step()
      #expect(fixture.isReady)
    }
    #expect(try await fixture.queue.numbers().inFlight == 0)
  }

  @Test func aPermitOfADeadHolderIsTakenWhenItIsStale() async throws {
    let fixture = PermitSidecarFixture(length: 1)
    try await fixture.queue.occupy(length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      fixture.time.advance(by: .seconds(121))
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.queue.numbers().reclaimed == 1)
    }
  }

  @Test(arguments: [ScriptedQueue.Operation.permit, .heartbeat, .reconcile, .pop, .counts])
  func gateStaysClosedUntilTheStoreResponds(operation: ScriptedQueue.Operation) async throws {
    // Only a claim is renewed before the gate opens.
    let hasClaim = operation == .heartbeat
    let fixture = hasClaim ? try await PermitSidecarFixture.claimed(length: 1) : .init(length: 1)
    let others = hasClaim ? [] : try await fixture.queue.occupy(length: 1)
    if !hasClaim, operation != .counts { fixture.queue.releaseOccupied(others[0], of: 1) }
    fixture.queue.fail(operation)
    try await fixture.whileRunning { () async throws in
      for _ in 0..<4 {
        await fixture.time.step()
        #expect(!fixture.isHeld && !fixture.sidecar.status.isGateOpen)
      }
      if operation == .counts { fixture.queue.releaseOccupied(others[0], of: 1) }
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().count == 1)
    }
  }

  @Test func takeOverWithALostResponseIsRetried() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 1)
    fixture.queue.loseResponses(to: .heartbeat)
    try await fixture.whileRunning { () async throws in
      await fixture.time.step()
      #expect(!fixture.isHeld)
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [fixture.configuration.token])
    }
  }

  @Test func noTokenIsInALogLine() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(2)
      try await fixture.expirePermit(isTaken: false)
      await fixture.time.step()
    }
    let lines = fixture.logs.lines
    for text in [
      "notice: permit taken over", "notice: gate opened", "notice: permit acquired ",
      "warning: permit was reclaimed", "notice: permit released",
    ] {
      let line = lines.first { $0.hasPrefix(text) } ?? ""
      #expect(line.contains(" key=demo/k") && line.contains(" pod=app-0"), "\(text)")
    }
    #expect(!lines.contains { $0.contains(fixture.configuration.token.text) })
  }
}
