import Coordination
import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct RenewalTests {
  @Test(arguments: [(60, 7760, 8240), (9, 2328, 2472), (1, 258, 275), (86400, 7760, 8240)])
  func renewsInTimeWithJitter(
    expiration: Int, least: Int, most: Int
  ) async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(expiration), margin: .milliseconds(expiration * 100))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      for _ in 0..<5 {
        let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
        #expect(pause >= .milliseconds(least) && pause <= .milliseconds(most))
        await fixture.time.step()
        #expect(fixture.isReady)
        #expect(try await fixture.owner()?.timeLeft == .seconds(expiration))
      }
      #expect(fixture.store.calls.filter { $0 == .extend }.count == 6)
      #expect(fixture.sidecar.status.grant(at: fixture.time.now)?.fencingToken == 1)
    }
  }

  @Test func afterAFailureTheNextTryComesAfterATenthOfTheInterval() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.store.fail(.extend)
      for _ in 0..<5 {
        await fixture.time.step()
        #expect(fixture.isReady)
        #expect(fixture.time.nextAlarm == fixture.time.now + .seconds(1))
      }
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.owner()?.timeLeft == .seconds(60))
      let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
      #expect(pause >= .milliseconds(7760))
    }
  }

  /// A renewal whose response was lost is repeated.
  @Test func renewalWithALostResponseIsRetried() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.store.loseResponses(to: .extend)
      await fixture.time.step(2)
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
    }
  }

  @Test func eachRenewalMovesTheDeadlinesWithinOneTerm() async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(15), margin: .seconds(3))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      let first = try #require(fixture.supervisors.grant)
      #expect(first.deadlines == .init(stop: .seconds(1012), kill: .seconds(1014)))
      #expect(first.fencingToken == 1 && fixture.isReady)
      await fixture.time.step()
      let second = try #require(fixture.supervisors.grant)
      #expect(second.term == first.term)
      #expect(second.deadlines?.kill == fixture.time.now + .seconds(14))
    }
  }
}

@Suite struct LockTimingTests {
  private func schedule(_ expiration: Duration, _ margin: Duration = .zero) -> LockTiming {
    LockTiming(expiration: expiration, fenceMargin: margin)
  }

  @Test(arguments: [
    (Duration.seconds(1), Duration.seconds(1) / 3), (.seconds(3), .seconds(1)),
    (.seconds(30), .seconds(10)), (.seconds(31), .seconds(10)),
    (.seconds(31_536_000), .seconds(10)),
  ])
  func theIntervalIsAThirdAndTenSecondsAtMost(expiration: Duration, interval: Duration) {
    #expect(schedule(expiration).interval == interval)
  }

  @Test(arguments: [(-1.0, 107.76), (0.0, 108), (1.0, 108.24)])
  func aRenewalComesAFifthEarlyWithALittleJitter(jitter: Double, seconds: Double) {
    let grant = HeldGrant(token: Token("t"), fencingToken: 1, validUntil: .seconds(160))
    let next = schedule(.seconds(60)).nextRenewal(of: grant, after: .seconds(100), jitter: jitter)
    #expect(next.inSeconds == seconds)
  }

  @Test func aRetryComesAfterATenthOfTheInterval() {
    let grant = HeldGrant(token: Token("t"), fencingToken: 1, validUntil: .seconds(60))
    let retry = schedule(.seconds(60)).nextAttempt(for: grant, start: .seconds(5))
    #expect(retry == .seconds(6))
  }

  @Test(arguments: [1, 2])
  func theKillPrecedesTheExpiryEvenWithoutAMargin(seconds: Int) {
    let grant = HeldGrant(token: Token("t"), fencingToken: 1, validUntil: .seconds(seconds))
    let timing = LockTiming(expiration: .seconds(seconds), fenceMargin: .zero)
    let kill = Duration.seconds(seconds) - .milliseconds(100)
    #expect(timing.localGrant(grant).deadlines == .init(stop: kill, kill: kill))
  }

  @Test func giveUpTimeIsExpiryMinusTheMargin() {
    let grant = HeldGrant(token: .random(), fencingToken: 1, validUntil: .seconds(100))
    #expect(schedule(.seconds(60), .seconds(7)).giveUpTime(grant) == .seconds(93))
  }
}

@Suite struct SidecarStatusTests {
  private let status = SidecarStatus()
  private let grant = SidecarStatus.Grant(
    fencingToken: 7, validUntil: .seconds(100), giveUpAt: .seconds(93))

  @Test func holdsNothingAtFirst() {
    #expect(status.grant(at: .zero) == nil)
    #expect(status.lastToken == nil && !status.isGateOpen)
  }

  /// A process that was frozen reports the loss before its renewal loop runs again.
  @Test func expiryIsEvaluatedOnRead() {
    status.hold(Token("t"), grant)
    status.openGate()
    #expect(status.grant(at: .seconds(93) - .nanoseconds(1)) == grant)
    #expect(status.grant(at: .seconds(93)) == nil)
    #expect(status.grant(at: .seconds(5000)) == nil)
  }

  @Test func theTokenOutlivesTheGrant() {
    status.hold(Token("t"), grant)
    status.clear()
    #expect(status.grant(at: .zero) == nil && status.lastToken == Token("t"))
  }
}
