import Coordination
import Core
import GrantFile
import LocalServers
import Logging
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// The lock sidecar restarts in a running Pod.
@Suite(.timeLimit(.minutes(2))) struct SidecarRestartTests {
  /// A running Pod that holds the lock under a new token, and whose sidecar has crashed.
  private func crashed() async throws -> LockSidecarFixture {
    let before = LockSidecarFixture()
    await before.crash()
    #expect(try await before.owner()?.record.holder?.podUID == LockSidecarFixture.uid)
    return LockSidecarFixture(beside: before)
  }

  @Test func resumesTheSameLockAndTerm() async throws {
    let fixture = try await crashed()
    let token = try #require(try await fixture.owner()?.record.token)
    #expect(token != fixture.configuration.token)
    let first = try #require(fixture.supervisors.grant)
    fixture.time.advance(by: .seconds(50))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.owner()?.record.token == token)
      #expect(try await fixture.owner()?.timeLeft == .seconds(60))
      #expect(fixture.sidecar.status.grant(at: fixture.time.now)?.fencingToken == 1)
      #expect(fixture.supervisors.grant?.term == first.term && fixture.supervisors.revocations == 0)
      #expect(fixture.supervisors.grant?.deadlines?.stop == .seconds(1105))
    }
    #expect(try await fixture.owner() == nil)
  }

  @Test(arguments: [true, false])
  func anExpiredLockIsAcquiredInANewTerm(isTaken: Bool) async throws {
    let fixture = try await crashed()
    let first = try #require(fixture.supervisors.grant)
    fixture.time.advance(by: .seconds(60))
    if isTaken { try await fixture.occupy(ttl: .seconds(5)) }
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.logs.lines.contains { $0.contains("reason=absent") })
      #expect(fixture.isHeld == !isTaken)
      #expect(fixture.supervisors.grant?.isValid(at: fixture.time.now) == !isTaken)
      fixture.time.advance(by: .seconds(5))
      await fixture.time.settle()
      #expect(fixture.isReady && fixture.supervisors.grant?.term != first.term)
    }
  }

  @Test func revokesAGrantThatTheStoreNoLongerHas() async throws {
    let fixture = try await crashed()
    try await fixture.occupy()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.supervisors.grant == nil)
    }
  }

  @Test func withoutTheStoreTheLockIsLostWhenThePreviousGrantEnds() async throws {
    let fixture = try await crashed()
    let first = try #require(fixture.supervisors.grant)
    fixture.store.fail(.inspect, .extend, .acquire)
    try await fixture.whileRunning { () async throws in
      while !fixture.logs.lines.contains(where: { $0.contains("reason=absent") }) {
        await fixture.time.step()
      }
      #expect(fixture.time.now == first.deadlines?.stop && fixture.supervisors.grant == first)
      fixture.store.recover()
    }
  }

  @Test func withoutAPreviousGrantNothingIsLostWhileTheStoreIsDown() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    fixture.store.fail(.inspect)
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(200)
      #expect(!fixture.logs.lines.contains { $0.contains("lock lost") })
      fixture.store.recover()
    }
  }

  /// The store recovers between two release attempts.
  @Test func previousSidecarsLockIsReleasedOnceTheStoreResponds() async throws {
    let fixture = try await crashed()
    fixture.store.fail(.inspect, .extend)
    try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
      await fixture.store.called(.release)
      await fixture.time.settle()
      fixture.store.recover()
      if let alarm = fixture.time.nextAlarm { fixture.time.advance(to: alarm) }
    }
    #expect(try await fixture.owner() == nil)
  }

  @Test func theFilesKeepDeadlinesAcrossProcesses() async throws {
    try await withTemporaryDirectory { path in
      func files(_ now: Duration) -> SupervisorFiles {
        SupervisorFiles(
          directory: SupervisorDirectory(path: path), time: ManualTime(now),
          logger: Logger(label: "test"))
      }
      let start = ContinuousClock.now
      files(.seconds(5)).publish(
        LocalGrant(term: 3, deadlines: .init(stop: .seconds(17), kill: .seconds(19))))
      let other = files(.seconds(1_000_000))
      let left = try #require(other.grant?.deadlines).stop - .seconds(1_000_000)
      // The file rounds down to milliseconds.
      #expect(left <= .seconds(12) && left >= .milliseconds(11_999) - (.now - start))
      #expect(other.history == .initial)
      let record = LockRecord(token: Token("t"), holder: Holder(pod: "p", podUID: "u", since: 1))
      files(.zero).remember(record)
      #expect(other.history == .acquired(record))
      #expect(other.revoke() && other.grant == nil && files(.zero).history == .revoked)
    }
  }
}
