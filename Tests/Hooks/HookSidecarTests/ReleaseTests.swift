import Coordination
import Core
import GrantFile
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct ReleaseTests {
  @Test func withoutARunningApplicationTheLockIsReleasedAtOnce() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { await fixture.time.settle() }
    #expect(fixture.time.now == .seconds(1000))
    #expect(!fixture.isHeld)
    #expect(try await fixture.owner() == nil)
    #expect(fixture.store.calls.last == .release)
  }

  @Test func retriesUntilTheStoreResponds() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.run { group async throws in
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
    #expect(try await fixture.owner() == nil)
    #expect(fixture.store.calls.filter { $0 == .release }.count == 7)
  }

  @Test func retriesEndWithTheGracePeriod() async throws {
    let fixture = try await LockSidecarFixture.claimed(grace: .seconds(10))
    try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.store.fail(.release)
      await group.triggerGracefulShutdown()
      await fixture.store.called(.release)
      await fixture.time.settle()
      fixture.time.advance(to: .seconds(1010))
    }
    // The next sidecar of this Pod, if there is one, must acquire before it opens its gate.
    #expect(fixture.supervisors.grant == nil)
    #expect(try await fixture.owner() != nil)
  }

  @Test func waiterDoesNotReleaseOtherHolders() async throws {
    let fixture = LockSidecarFixture()
    let other = try await fixture.occupy()
    try await fixture.whileRunning { await fixture.time.settle() }
    #expect(try await fixture.owner()?.record.token == other)
    #expect(fixture.supervisors.published.isEmpty)
  }

  /// A Pod that is deleted before its sidecar reached the store leaves no claim behind.
  @Test func claimThatWasNeverTakenOverIsReleased() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.store.fail(.inspect)
    try await fixture.whileRunning { await fixture.time.settle() }
    #expect(try await fixture.owner() == nil)
  }

  /// With Redis, a Pod can reach other servers than the holder does.
  @Test func anUnknownOwnerDelaysNeitherTheWaitQueueNorTheExit() async throws {
    let fixture = LockSidecarFixture()
    let key = LockSidecarFixture.key
    _ = try await fixture.store.memory.acquire(
      key, as: Holder(pod: "other", podUID: "uid-1", since: 0), ttl: .seconds(60), deadline: .zero)
    fixture.store.script.fail(
      .inspect, with: StoreError(.ownerUnknown, key: key, quorum: 2, members: 3))
    // The clock stands still, so a retry would never end.
    try await fixture.whileRunning { () async throws in
      try await waitUntil("the Pod is in the wait queue") {
        try await fixture.store.memory.inspect(key, deadline: .zero).waiters.count == 1
      }
    }
    #expect(try await fixture.store.memory.inspect(key, deadline: .zero).waiters.isEmpty)
  }

  /// A killed sidecar releases nothing, because the application may still be running.
  @Test func cancellationReleasesNothing() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    await fixture.crash()
    #expect(fixture.supervisors.grant != nil)
    #expect(try await fixture.owner() != nil)
    #expect(!fixture.store.calls.contains(.release))
  }

  /// As an ordinary container, the sidecar receives SIGTERM together with the applications.
  @Test func theReleaseWaitsForTheApplicationsAndFollowsTheRevocation() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3), grace: .seconds(60))
    fixture.store.before { operation in
      guard operation == .release else { return }
      #expect(fixture.supervisors.grant == nil && !fixture.supervisors.hasRunningApplication)
    }
    try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = true
      await group.triggerGracefulShutdown()
      // Longer than the grant, so the renewals must continue.
      for _ in 0..<40 {
        await fixture.time.settle(2)
        #expect(fixture.supervisors.grant?.isValid(at: fixture.time.now) == true)
        fixture.time.advance(by: .seconds(1))
      }
      await fixture.time.settle(2)
      fixture.supervisors.hasRunningApplication = false
      fixture.time.advance(by: .milliseconds(10))
    }
    #expect(try await fixture.owner() == nil)
  }

  /// As when `kubectl set image` replaces only the sidecar.
  @Test func anApplicationThatOutlivesTheSidecarKeepsLockAndGrant() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3), grace: .seconds(3))
    try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = true
      await group.triggerGracefulShutdown()
      await fixture.time.settle(2)
      fixture.time.advance(by: .seconds(3))
    }
    #expect(fixture.supervisors.revocations == 0)
    #expect(try await fixture.owner() != nil)
  }

  @Test func anApplicationThatIgnoresTheRevocationPreventsTheRelease() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3))
    fixture.supervisors.startApplicationAtRevocation()
    try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
      try await fixture.supervisors.waitForRevocation()
      await fixture.time.settle()
      fixture.time.advance(by: .seconds(1))
    }
    #expect(!fixture.store.calls.contains(.release))
    #expect(try await fixture.owner() != nil)
  }
}
