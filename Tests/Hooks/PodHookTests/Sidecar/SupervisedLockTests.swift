import Coordination
import Core
import GrantFile
import LocalServers
import Logging
import NIOHTTP1
import ServiceKit
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

/// The lock sidecar with the `supervisor` fence. The clock starts at 1000 s.
@Suite(.timeLimit(.minutes(2))) struct SupervisedLockTests {
  private static func claimed(grace: Duration = .seconds(10)) async throws -> LockSidecarFixture {
    try await .claimed(
      expiration: .seconds(15), margin: .seconds(3), fence: .supervisor, grace: grace)
  }

  /// The sidecar that replaces `fixture`'s after a crash.
  private static func restarted(_ fixture: LockSidecarFixture) async -> LockSidecarFixture {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await fixture.sidecar.run() }
      await fixture.time.settle()
      group.cancelAll()
    }
    return LockSidecarFixture(
      token: fixture.configuration.token, expiration: .seconds(15), margin: .seconds(3),
      fence: .supervisor, beside: fixture)
  }

  @Test func eachRenewalMovesTheDeadlinesWithinOneTerm() async throws {
    let fixture = try await Self.claimed()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      let first = try #require(fixture.supervisors.lease)
      #expect(first.deadlines == .init(stop: .seconds(1012), kill: .seconds(1014)))
      #expect(first.fencingToken == 1 && fixture.isReady)
      await fixture.time.step()
      let second = try #require(fixture.supervisors.lease)
      #expect(second.term == first.term)
      #expect(second.deadlines?.kill == fixture.time.now + .seconds(14))
      await group.triggerGracefulShutdown()
    }
  }

  @Test(arguments: [1, 2])
  func theKillPrecedesTheExpiryEvenWithoutAMargin(seconds: Int) {
    let lease = LockGrant(token: Token("t"), fencingToken: 1, validUntil: .seconds(seconds))
    let timing = LockTiming(expiration: .seconds(seconds), fenceMargin: .zero)
    let kill = Duration.seconds(seconds) - .milliseconds(100)
    #expect(timing.localGrant(lease).deadlines == .init(stop: kill, kill: kill))
  }

  @Test func aWaiterPublishesNothing() async throws {
    let fixture = LockSidecarFixture(fence: .supervisor)
    try await fixture.occupy()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.supervisors.lease == nil)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func withoutTheStoreTheLeaseLapsesAndALaterLockIsANewTerm() async throws {
    let fixture = try await Self.claimed()
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      let first = try #require(fixture.supervisors.lease)
      fixture.store.fail(.extend)
      while fixture.time.now < .seconds(1016) { await fixture.time.step() }
      #expect(!fixture.isHeld && fixture.supervisors.lease == first)
      fixture.store.recover()
      await fixture.time.step()
      let second = try #require(fixture.supervisors.lease)
      #expect(second.term != first.term && second.fencingToken == 2 && fixture.isReady)
      await group.triggerGracefulShutdown()
    }
    #expect(ending == .returned && fixture.exits.codes.isEmpty)
  }

  @Test func theLeaseIsRevokedWhenTheStoreNamesAnotherHolder() async throws {
    let fixture = try await Self.claimed()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      try await fixture.occupy()
      await fixture.time.step()
      #expect(fixture.supervisors.lease == nil && fixture.exits.codes.isEmpty)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aRestartedSidecarContinuesTheTerm() async throws {
    let fixture = await Self.restarted(try await Self.claimed())
    let first = try #require(fixture.supervisors.lease)
    fixture.time.advance(by: .seconds(11))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.supervisors.lease?.term == first.term)
      #expect(fixture.supervisors.lease?.deadlines?.stop == .seconds(1023))
      #expect(fixture.supervisors.revocations == 0 && fixture.isReady)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aRestartedSidecarRevokesALeaseThatTheStoreNoLongerHas() async throws {
    let fixture = await Self.restarted(try await Self.claimed())
    try await fixture.occupy()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      #expect(fixture.supervisors.lease == nil)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func theReleaseWaitsForTheApplicationsAndFollowsTheRevocation() async throws {
    let fixture = try await Self.claimed(grace: .seconds(60))
    fixture.store.before { operation in
      guard operation == .release else { return }
      #expect(fixture.supervisors.lease == nil && !fixture.supervisors.hasRunningApplication)
    }
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = true
      await group.triggerGracefulShutdown()
      // Longer than the lease, so the renewals must continue.
      for _ in 0..<40 {
        await fixture.time.settle(2)
        #expect(fixture.supervisors.lease?.isValid(at: fixture.time.now) == true)
        fixture.time.advance(by: .seconds(1))
      }
      await fixture.time.settle(2)
      fixture.supervisors.hasRunningApplication = false
      fixture.time.advance(by: .milliseconds(10))
    }
    #expect(try await fixture.owner() == nil)
  }

  /// As when `kubectl set image` replaces only the sidecar.
  @Test func anApplicationThatOutlivesTheSidecarKeepsLockAndLease() async throws {
    let fixture = try await Self.claimed(grace: .seconds(3))
    let ending = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = true
      await group.triggerGracefulShutdown()
      await fixture.time.settle(2)
      fixture.time.advance(by: .seconds(3))
    }
    #expect(ending == .returned && fixture.supervisors.revocations == 0)
    #expect(try await fixture.owner() != nil)
  }

  @Test func anApplicationThatIgnoresTheRevocationPreventsTheRelease() async throws {
    let fixture = try await Self.claimed()
    fixture.supervisors.startApplicationAtRevocation()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
      try await fixture.supervisors.waitForRevocation()
      await fixture.time.settle()
      fixture.time.advance(by: .seconds(1))
    }
    #expect(!fixture.store.calls.contains(.release))
    #expect(try await fixture.owner() != nil)
  }

  @Test func aTerminatingWaiterLeavesTheFreeLockAlone() async throws {
    let fixture = LockSidecarFixture(fence: .supervisor)
    try await fixture.occupy(ttl: .seconds(5))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.isTerminating = true
      await fixture.time.step(3)
      let lock = try await fixture.store.inspect(
        LockSidecarFixture.key, podUID: nil, deadline: fixture.time.now + .seconds(1))
      #expect(lock.owner == nil && lock.waiters.isEmpty && fixture.supervisors.published.isEmpty)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func theLockIsHeldOnlyWhileThePrerequisitesAre() async throws {
    let fixture = LockSidecarFixture(fence: .supervisor, prerequisites: ["other"])
    _ = try await fixture.run { group async throws in
      await fixture.time.settle(2)
      fixture.supervisors.hasPrerequisites = false
      // The first check, and then just under the timeout.
      for step in [Duration.milliseconds(100), .milliseconds(2900)] {
        fixture.time.advance(by: step)
        await fixture.time.settle(2)
        #expect(fixture.isHeld && fixture.supervisors.lease != nil)
      }
      fixture.time.advance(by: .milliseconds(100))
      await fixture.store.called(.release)
      await fixture.time.step(100)
      #expect(try await fixture.owner() == nil && fixture.supervisors.lease == nil)

      let count = fixture.supervisors.published.count
      fixture.supervisors.hasPrerequisites = true
      fixture.time.advance(by: .milliseconds(100))
      try await fixture.supervisors.waitForPublications(count + 1)
      #expect(fixture.supervisors.lease?.fencingToken == 2)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aClaimIsReleasedIfThePrerequisitesNeverCome() async throws {
    let claimed = try await Self.claimed()
    let fixture = LockSidecarFixture(
      token: claimed.configuration.token, fence: .supervisor, prerequisites: ["other"],
      beside: claimed)
    fixture.supervisors.hasPrerequisites = false
    _ = try await fixture.run { group async throws in
      await fixture.time.step(30)
      #expect(try await fixture.owner() == nil && fixture.supervisors.published.isEmpty)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aHeldBackStartupProbeSucceedsAsSoonAsTheGateOpens() async throws {
    let fixture = try await Self.claimed()
    fixture.store.fail(.inspect)
    _ = try await fixture.run { group async throws in
      async let status = Self.heldBackProbe(fixture)
      await fixture.time.settle(2)
      fixture.store.recover()
      fixture.time.advance(by: .seconds(1))
      #expect(await status == 200)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func aHeldBackStartupProbeFailsAfterItsTimeLimit() async {
    let fixture = LockSidecarFixture(fence: .supervisor)
    async let status = Self.heldBackProbe(fixture)
    await fixture.time.settle()
    fixture.time.advance(by: SidecarRuntime.gateWait)
    #expect(await status == 503)
  }

  @Test func aHeldBackStartupProbeDoesNotDelayTheShutdown() async throws {
    let fixture = LockSidecarFixture(fence: .supervisor)
    try await fixture.occupy()
    async let status = Self.heldBackProbe(fixture)
    _ = try await fixture.run { group async throws in
      await fixture.time.settle(2)
      await group.triggerGracefulShutdown()
    }
    #expect(await status == 503)
  }

  private static func heldBackProbe(_ fixture: LockSidecarFixture) async -> UInt {
    let routes = fixture.sidecar.routes(registry: PrometheusRegistry()) { (0, 0) }
    let uri = "/startupz/\(fixture.configuration.token.publicID)?wait"
    return await routes.respond(to: MonitorRequest(uri: uri)).status.code
  }

  /// The stores deduct 1 % and 2 ms from the TTL.
  @Test(arguments: [0, 30, 3600, 31_536_000])
  func coveringTheGracePeriodDoesNotShortenTheLease(grace: Int) {
    let timing = LockTiming(
      expiration: .seconds(15), fenceMargin: .seconds(5), coveredGracePeriod: .seconds(grace))
    let validUntil = timing.ttl - timing.ttl / 100 - .milliseconds(2)
    let giveUpAt = timing.giveUpTime(
      LockGrant(token: Token("t"), fencingToken: 1, validUntil: validUntil))
    #expect(giveUpAt >= .milliseconds(9848) && giveUpAt < .seconds(11))
    #expect(validUntil - giveUpAt == .seconds(5 + grace))
  }

  @Test func theFilesKeepDeadlinesAcrossProcesses() async throws {
    try await withLocalProcesses { processes in
      let path = try processes.newDirectory("lease")
      func files(_ now: Duration) -> SupervisorFiles {
        SupervisorFiles(
          directory: SupervisorDirectory(path: path), time: ManualTime(now),
          logger: Logger(label: "test"))
      }
      let start = ContinuousClock.now
      files(.seconds(5)).publish(
        LocalGrant(term: 3, deadlines: .init(stop: .seconds(17), kill: .seconds(19))))
      let other = files(.seconds(1_000_000))
      let left = try #require(other.lease?.deadlines).stop - .seconds(1_000_000)
      // The file rounds down to milliseconds.
      #expect(left <= .seconds(12) && left >= .milliseconds(11_999) - (.now - start))
      #expect(other.revoke() && other.lease == nil)
    }
  }
}
