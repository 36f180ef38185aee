import Coordination
import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

@Suite(.timeLimit(.minutes(2))) struct LossTests {
  /// 60 s after the last successful renewal, minus the 5 s margin.
  @Test func lockIsLostBeforeTheLeaseExpires() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { _ async throws in
      await fixture.time.settle()
      let giveUp = fixture.time.now + .seconds(55)
      fixture.store.fail(.extend)
      while let alarm = fixture.time.nextAlarm, alarm < giveUp { await fixture.time.step() }
      // Until then, retries continue and the lock counts as held.
      #expect(fixture.time.nextAlarm == giveUp)
      fixture.time.advance(to: giveUp - .nanoseconds(1))
      #expect(fixture.isReady)
      fixture.time.advance(to: giveUp)
      #expect(!fixture.isHeld)
    }
    #expect(ending == .exited(42))
    #expect(fixture.store.calls.filter { $0 == .extend }.count > 40)
    #expect(
      fixture.logs.lines.contains { $0.hasPrefix("error: lock lost") && $0.contains("expiring") })
    // The application may still be running, so the lock stays held until the margin ends.
    #expect(!fixture.store.calls.contains(.release))
    #expect(try await fixture.owner()?.timeLeft == .seconds(5))
    #expect(try await fixture.store.hasStartRecord(LockSidecarFixture.key, LockSidecarFixture.uid))
  }

  @Test func aFrozenSidecarGivesUpWhenItWakes() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { _ async throws in
      await fixture.time.settle()
      fixture.time.advance(by: .seconds(3600))
      #expect(!fixture.isHeld)
    }
    #expect(ending == .exited(42))
    #expect(fixture.store.calls == [.inspect, .extend, .writeStartRecord])
  }

  @Test func lockIsLostWhenTheStoreReportsAnotherHolder() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { _ async throws in
      await fixture.time.settle()
      try await fixture.occupy()
      fixture.time.advance(by: .seconds(11))
    }
    #expect(ending == .exited(42))
    #expect(!fixture.isHeld)
    #expect(try await fixture.owner()?.record.holder?.pod == "other-1")
    #expect(fixture.logs.lines.contains { $0.contains("lock lost") && $0.contains("reason=taken") })
  }

  @Test func lockIsLostIfItWasDeleted() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { _ async throws in
      await fixture.time.settle()
      fixture.store.memory.releaseInBackground(
        LockSidecarFixture.key, token: fixture.configuration.token, podUID: LockSidecarFixture.uid)
      fixture.time.advance(by: .seconds(11))
    }
    #expect(ending == .exited(42))
    #expect(try await fixture.owner() == nil)
  }

  /// Without `restart-all`, the sidecar fails its probes and waits for the lock again.
  @Test(arguments: [(Fence.liveness, true), (.none, true), (.restartAll, false)])
  func withoutRestartAllItWaitsAgain(fence: Fence, usesNativeSidecar: Bool) async throws {
    let fixture = try await LockSidecarFixture.claimed(
      fence: fence, usesNativeSidecar: usesNativeSidecar)
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isHeld)
      let other = try await fixture.occupy(ttl: .seconds(30))
      await fixture.time.step()
      #expect(!fixture.isHeld)
      await fixture.time.step(2)
      #expect(!fixture.isHeld)
      #expect(try await fixture.owner()?.record.token == other)
      fixture.time.advance(by: .seconds(30))
      await fixture.time.settle()
      #expect(fixture.isHeld)
      #expect(fixture.sidecar.status.lease(at: fixture.time.now)?.fencingToken == 3)
      await group.triggerGracefulShutdown()
      // The application ends at the same time: keep the lock for it.
      if !usesNativeSidecar {
        await fixture.time.settle(2)
        fixture.time.advance(by: .seconds(9))
      }
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() == nil)
  }

  @Test func livenessFenceResumesTheSameLockAfterExpiry() async throws {
    let fixture = try await LockSidecarFixture.claimed(fence: .liveness)
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.store.fail(.extend)
      fixture.time.advance(by: .seconds(55))
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(fixture.sidecar.status.lease(at: fixture.time.now)?.fencingToken == 1)
      await group.triggerGracefulShutdown()
    }
  }
}
