import Coordination
import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// The lock sidecar restarts in a running Pod.
@Suite(.timeLimit(.minutes(2))) struct SidecarRestartTests {
  /// A running Pod that holds the lock under a new token, and whose sidecar has crashed.
  private func crashed(fence: Fence = .restartAll) async throws -> LockSidecarFixture {
    let before = LockSidecarFixture()
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await before.sidecar.run() }
      await before.time.settle()
      // Cancellation, unlike a graceful shutdown, releases nothing.
      group.cancelAll()
    }
    #expect(try await before.owner()?.record.holder?.podUID == LockSidecarFixture.uid)
    return LockSidecarFixture(fence: fence, beside: before)
  }

  @Test func resumesWithTheSameTokenAndFencingToken() async throws {
    let fixture = try await crashed()
    let token = try #require(try await fixture.owner()?.record.token)
    #expect(token != fixture.configuration.token)
    fixture.time.advance(by: .seconds(50))
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.owner()?.record.token == token)
      #expect(try await fixture.owner()?.timeLeft == .seconds(60))
      #expect(fixture.sidecar.status.lease(at: fixture.time.now)?.fencingToken == 1)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() == nil)
  }

  /// The application kept running without the lock, so it must stop before the lock is reacquired.
  @Test(arguments: [true, false])
  func fencesFirstIfTheLeaseExpired(isTaken: Bool) async throws {
    let fixture = try await crashed()
    fixture.time.advance(by: .seconds(60))
    if isTaken { try await fixture.occupy(ttl: .seconds(5)) }
    let calls = fixture.store.calls.count
    #expect(try await fixture.run { _ in } == .exited(42))
    #expect(fixture.store.calls.dropFirst(calls) == [.deleteStartRecord])
    #expect(!fixture.isHeld)
    #expect(try await !fixture.store.hasStartRecord(LockSidecarFixture.key, LockSidecarFixture.uid))
    // All containers have been restarted: the sidecar competes for the lock again.
    let next = LockSidecarFixture(beside: fixture)
    _ = try await next.run { group async throws in
      await next.time.settle()
      #expect(next.isReady == !isTaken)
      next.time.advance(by: .seconds(5))
      await next.time.settle()
      #expect(next.isReady)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func livenessFenceFailsTheProbeIfTheLeaseExpired() async throws {
    let fixture = try await crashed(fence: .liveness)
    fixture.time.advance(by: .seconds(60))
    try await fixture.occupy(ttl: .seconds(5))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      #expect(fixture.logs.lines.contains { $0.contains("reason=absent") })
      fixture.time.advance(by: .seconds(5))
      await fixture.time.settle()
      #expect(fixture.isReady)
      await group.triggerGracefulShutdown()
    }
  }

  /// As after a change of only the sidecar's image: the lock was released, but the application is
  /// still running.
  @Test(arguments: [true, false])
  func afterAReleaseItFencesFirst(isTaken: Bool) async throws {
    let fixture = try await LockSidecarFixture.claimed()
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned)
    if isTaken { try await fixture.occupy(ttl: .seconds(5)) }
    #expect(try await LockSidecarFixture(beside: fixture).run { _ in } == .exited(42))
    // All containers have been restarted: the sidecar competes for the lock again.
    let next = LockSidecarFixture(beside: fixture)
    _ = try await next.run { group async throws in
      await next.time.settle()
      #expect(next.isReady == !isTaken)
      await group.triggerGracefulShutdown()
    }
  }

  /// The store recovers between two release attempts.
  @Test func previousSidecarsLockIsReleasedOnceTheStoreResponds() async throws {
    let fixture = try await crashed()
    fixture.store.fail(.inspect)
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
      await fixture.store.called(.release)
      await fixture.time.settle()
      fixture.store.recover()
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
    }
    #expect(ending == .returned)
    #expect(try await fixture.owner() == nil)
  }

  /// A leftover record only costs a restart, whereas an unfenced application can corrupt data.
  @Test func theFenceDoesNotWaitForTheRecord() async throws {
    let fixture = try await crashed()
    fixture.time.advance(by: .seconds(60))
    fixture.store.fail(.deleteStartRecord)
    #expect(try await fixture.run { _ in } == .exited(42))
    // Without the start marker, the store's record decides.
    let next = LockSidecarFixture(beside: fixture)
    #expect(try await next.run { _ in } == .exited(42))
    fixture.store.recover()
    let last = LockSidecarFixture(beside: fixture)
    #expect(try await last.run { _ in } == .exited(42))
    #expect(try await !fixture.store.hasStartRecord(LockSidecarFixture.key, LockSidecarFixture.uid))
  }
}
