import Coordination
import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

@Suite(.timeLimit(.minutes(2))) struct ReleaseTests {
  @Test func nativeSidecarReleasesTheLockImmediately() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(fixture.time.now == .seconds(1000))
    #expect(!fixture.isHeld)
    #expect(try await fixture.owner() == nil)
    #expect(try await !fixture.store.hasStartRecord(LockSidecarFixture.key, LockSidecarFixture.uid))
    #expect(fixture.store.calls.last == .release)
  }

  @Test func retriesUntilTheStoreResponds() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.store.fail(.release)
      await group.triggerGracefulShutdown()
      await fixture.store.called(.release)
      await fixture.time.settle()
      await fixture.time.step(5)
      #expect(!fixture.isHeld)
      #expect(try await fixture.owner() != nil)
      fixture.store.recover()
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() == nil)
    #expect(fixture.store.calls.filter { $0 == .release }.count == 7)
  }

  @Test func retriesEndWithTheGracePeriod() async throws {
    let fixture = try await LockSidecarFixture.claimed(grace: .seconds(10))
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.store.fail(.release)
      await group.triggerGracefulShutdown()
      await fixture.store.called(.release)
      await fixture.time.settle()
      fixture.time.advance(to: .seconds(1010))
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() != nil)
  }

  @Test func withADelayTheLeaseIsShortenedInstead() async throws {
    let fixture = try await LockSidecarFixture.claimed(releaseDelay: .seconds(2))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    let owner = try await fixture.owner()
    #expect(owner?.record.token == fixture.configuration.token)
    #expect(owner?.timeLeft == .seconds(2))
    #expect(try await !fixture.store.hasStartRecord(LockSidecarFixture.key, LockSidecarFixture.uid))
    #expect(!fixture.store.calls.contains(.release))
  }

  @Test(arguments: [60, 90])
  func releaseDelayIsCappedAtTheExpiration(delay: Int) async throws {
    let fixture = try await LockSidecarFixture.claimed(releaseDelay: .seconds(delay))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    #expect(try await fixture.owner()?.timeLeft == .seconds(60))
  }

  @Test func waiterDoesNotReleaseOtherHolders() async throws {
    let fixture = LockSidecarFixture()
    let other = try await fixture.occupy()
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner()?.record.token == other)
  }

  /// A Pod that is deleted before its sidecar reached the store leaves no claim behind.
  @Test func claimThatWasNeverTakenOverIsReleased() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.store.fail(.inspect)
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() == nil)
  }

  /// The sidecar gets SIGTERM with the application, and keeps the lock while that stops.
  @Test func ungatedTheLockIsKeptUntilTheGracePeriodEnds() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(6), margin: .seconds(2), usesNativeSidecar: false, grace: .seconds(10))
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isHeld && !fixture.sidecar.status.isGateOpen)
      #expect(!fixture.store.calls.contains(.writeStartRecord))
      await group.triggerGracefulShutdown()
      await fixture.time.settle(2)
      // Renewals go on: the lease alone would have run out by then.
      while let alarm = fixture.time.nextAlarm, alarm < .seconds(1009) {
        fixture.time.advance(to: alarm)
        await fixture.time.settle(2)
        #expect(fixture.isHeld)
      }
      #expect(try await fixture.owner() != nil)
      fixture.time.advance(to: .seconds(1009))
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() == nil)
    #expect(fixture.time.now == .seconds(1009))
  }

  /// A killed sidecar releases nothing, because the application may still be running.
  @Test func cancellationReleasesNothing() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await fixture.sidecar.run() }
      await fixture.time.settle()
      group.cancelAll()
    }
    #expect(try await fixture.owner() != nil)
    #expect(!fixture.store.calls.contains(.release))
  }
}
