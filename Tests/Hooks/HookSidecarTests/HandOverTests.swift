import Coordination
import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct HandOverTests {
  @Test func theClaimIsBoundThenPublishedAndThenTheGateOpens() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.store.before { operation in
      if operation == .extend { #expect(!fixture.isHeld && fixture.supervisors.grant == nil) }
    }
    // The application may read `/lock` as soon as it starts.
    fixture.supervisors.beforePublishing { #expect(fixture.isHeld && !fixture.isReady) }
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.store.calls == [.inspect, .extend])
      #expect(fixture.isReady && fixture.supervisors.published.count == 1)
      let owner = try await fixture.owner()
      #expect(owner?.record.token == fixture.configuration.token)
      #expect(owner?.timeLeft == .seconds(60))
      let holder = owner?.record.holder
      #expect(holder?.podUID == LockSidecarFixture.uid && holder?.node == "node-1")
      // The owner and start time are kept from admission.
      #expect(holder?.owner == "ReplicaSet/app" && holder?.since == LockSidecarFixture.today - 5)
    }
  }

  @Test func expiredClaimIsReacquired() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.time.advance(by: .seconds(120))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.owner()?.record.token != fixture.configuration.token)
      #expect(fixture.sidecar.status.grant(at: fixture.time.now)?.fencingToken == 2)
    }
  }

  @Test func whileAnotherHoldsItTheSidecarWaits() async throws {
    let fixture = LockSidecarFixture()
    let other = try await fixture.occupy(ttl: .seconds(4))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      for _ in 0..<3 {
        let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
        #expect(pause >= .milliseconds(800) && pause <= .milliseconds(1200))
        await fixture.time.step()
      }
      #expect(!fixture.isHeld && !fixture.sidecar.status.isGateOpen)
      #expect(fixture.supervisors.published.isEmpty)
      #expect(try await fixture.owner()?.record.token == other)
      #expect(fixture.logs.lines.filter { $0.contains("waiting for the lock") }.count == 1)
      #expect(fixture.logs.lines.contains { $0.contains("holder=other-1") })
      fixture.time.advance(by: .seconds(2))
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(fixture.sidecar.status.grant(at: fixture.time.now)?.fencingToken == 2)
    }
  }

  /// A copied Pod has a token that is bound to another Pod.
  @Test func tokenBoundToAnotherPodIsRejected() async throws {
    let original = try await LockSidecarFixture.claimed()
    let copy = LockSidecarFixture(
      token: original.configuration.token, uid: "uid-copy", beside: original)
    try await original.whileRunning { () async throws in
      await original.time.settle()
      try await copy.whileRunning { () async throws in
        await original.time.settle(2)
        #expect(original.isReady && !copy.isHeld)
        #expect(try await original.owner()?.record.holder?.podUID == LockSidecarFixture.uid)
      }
      // On shutdown, it does not release a lock that it never held.
      #expect(original.isReady)
      #expect(try await original.owner()?.record.holder?.podUID == LockSidecarFixture.uid)
    }
  }

  @Test(arguments: [ScriptedStore.Operation.inspect, .extend])
  func gateStaysClosedUntilTheStoreResponds(operation: ScriptedStore.Operation) async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.store.fail(operation)
    try await fixture.whileRunning { () async throws in
      for _ in 0..<4 {
        await fixture.time.step()
        #expect(!fixture.isReady && fixture.supervisors.published.isEmpty)
      }
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.owner()?.record.token == fixture.configuration.token)
    }
  }

  /// The acquisition succeeded but its response was lost, so the store may be releasing it.
  @Test func acquisitionWithALostResponseIsReplaced() async throws {
    let fixture = LockSidecarFixture()
    fixture.store.loseResponses(to: .acquire)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      let token = try #require(try await fixture.owner()?.record.token)
      fixture.store.recover()
      await fixture.time.step(2)
      #expect(fixture.isReady)
      #expect(try await fixture.owner()?.record.token != token)
      #expect(fixture.sidecar.status.grant(at: fixture.time.now)?.fencingToken == 2)
    }
    #expect(try await fixture.owner() == nil)
  }

  @Test func theTokenIsInNoLogLine() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { await fixture.time.step(3) }
    let lines = fixture.logs.lines
    #expect(lines.contains { $0.hasPrefix("notice: lock taken over") && $0.contains("key=demo/k") })
    #expect(lines.contains { $0.hasPrefix("notice: lock released") && $0.contains("pod=app-0") })
    #expect(!lines.contains { $0.contains(fixture.configuration.token.text) })
  }
}
