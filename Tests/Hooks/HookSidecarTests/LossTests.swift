import Coordination
import Core
import GrantFile
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct LossTests {
  /// 60 s after the last successful renewal, minus the 5 s margin.
  @Test func lockIsLostBeforeTheGrantExpires() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      let giveUp = fixture.time.now + .seconds(55)
      fixture.store.fail(.extend)
      while let alarm = fixture.time.nextAlarm, alarm < giveUp { await fixture.time.step() }
      // Until then, retries continue and the lock counts as held.
      #expect(fixture.time.nextAlarm == giveUp)
      #expect(fixture.store.calls.count { $0 == .extend } > 40)
      fixture.time.advance(to: giveUp - .nanoseconds(1))
      #expect(fixture.isReady)
      fixture.time.advance(to: giveUp)
      #expect(!fixture.isHeld)
      await fixture.time.settle()
      #expect(
        fixture.logs.lines.contains { $0.hasPrefix("error: lock lost") && $0.contains("expiring") })
      // The application uses the margin to stop, so the grant and the lock stay.
      #expect(fixture.supervisors.grant?.deadlines?.stop == giveUp)
      #expect(try await fixture.owner()?.timeLeft == .seconds(5))
    }
  }

  @Test func aFrozenSidecarGivesUpWithoutTryingToRenew() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.store.fail(.extend)
      fixture.time.advance(by: .seconds(3600))
      #expect(!fixture.isHeld)
      await fixture.time.settle()
      #expect(fixture.logs.lines.contains { $0.contains("reason=expiring") })
      #expect(!fixture.logs.lines.contains { $0.contains("lock could not be renewed") })
      #expect(fixture.supervisors.published.count == 1)
    }
  }

  @Test func anotherHolderRevokesTheGrantAndTheSidecarWaitsAgain() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      let other = try await fixture.occupy(ttl: .seconds(30))
      for _ in 0..<3 {
        await fixture.time.step()
        #expect(!fixture.isHeld && fixture.supervisors.grant == nil)
      }
      #expect(
        fixture.logs.lines.contains { $0.contains("lock lost") && $0.contains("reason=taken") })
      #expect(try await fixture.owner()?.record.token == other)
      fixture.time.advance(by: .seconds(30))
      await fixture.time.settle()
      #expect(fixture.isReady && fixture.supervisors.grant?.fencingToken == 3)
    }
    #expect(try await fixture.owner() == nil)
  }

  @Test func aDeletedLockEndsTheTerm() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      let first = try #require(fixture.supervisors.grant)
      fixture.store.memory.releaseInBackground(
        LockSidecarFixture.key, token: fixture.configuration.token, podUID: LockSidecarFixture.uid)
      await fixture.time.step()
      let second = try #require(fixture.supervisors.grant)
      #expect(fixture.supervisors.revocations == 1)
      #expect(second.term != first.term && second.fencingToken == 2)
    }
  }

  @Test func theSameLockIsResumedIfTheStoreReturnsWithinTheMargin() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.store.fail(.extend)
      fixture.time.advance(by: .seconds(55))
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(fixture.sidecar.status.grant(at: fixture.time.now)?.fencingToken == 1)
    }
  }

  @Test func withoutTheStoreTheGrantLapsesAndALaterLockIsANewTerm() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      let first = try #require(fixture.supervisors.grant)
      fixture.store.fail(.extend)
      while fixture.time.now < .seconds(1016) { await fixture.time.step() }
      #expect(!fixture.isHeld && fixture.supervisors.grant == first)
      fixture.store.recover()
      await fixture.time.step()
      let second = try #require(fixture.supervisors.grant)
      #expect(second.term != first.term && second.fencingToken == 2 && fixture.isReady)
    }
  }
}
