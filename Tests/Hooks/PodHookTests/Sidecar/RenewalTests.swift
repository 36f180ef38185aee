import Coordination
import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

@Suite(.timeLimit(.minutes(2))) struct RenewalTests {
  @Test(arguments: [(60, 9000, 11000), (9, 2700, 3300), (1, 300, 367), (86400, 9000, 11000)])
  func renewsInTimeWithJitter(
    expiration: Int, least: Int, most: Int
  ) async throws {
    let fixture = try await LockSidecarFixture.claimed(
      expiration: .seconds(expiration), margin: .milliseconds(expiration * 100))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      for _ in 0..<5 {
        let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
        #expect(pause >= .milliseconds(least) && pause <= .milliseconds(most))
        await fixture.time.step()
        #expect(fixture.isReady)
        #expect(try await fixture.owner()?.timeLeft == .seconds(expiration))
      }
      #expect(fixture.store.calls.filter { $0 == .extend }.count == 6)
      #expect(fixture.sidecar.status.lease(at: fixture.time.now)?.fencingToken == 1)
      await group.triggerGracefulShutdown()
    }
  }

  @Test func afterAFailureTheNextTryComesAfterATenthOfTheInterval() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    _ = try await fixture.run { group async throws in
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
      #expect(pause >= .seconds(9))
      await group.triggerGracefulShutdown()
    }
  }

  /// A renewal whose response was lost is repeated.
  @Test func renewalWithALostResponseIsRetried() async throws {
    let fixture = try await LockSidecarFixture.claimed()
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.store.loseResponses(to: .extend)
      await fixture.time.step(2)
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      await group.triggerGracefulShutdown()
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

  @Test(arguments: [(-1.0, 109), (0.0, 110), (1.0, 111)])
  func jitterIsATenth(jitter: Double, seconds: Int) {
    #expect(
      schedule(.seconds(60)).nextRenewal(after: .seconds(100), jitter: jitter)
        == .seconds(seconds))
  }

  @Test func aRetryComesAfterATenthOfTheInterval() {
    let lease = LockGrant(token: Token("t"), fencingToken: 1, validUntil: .seconds(60))
    let retry = schedule(.seconds(60)).nextAttempt(for: lease, start: .zero, failedAt: .seconds(5))
    #expect(retry == .seconds(6))
  }

  @Test func giveUpTimeIsExpiryMinusTheMargin() {
    let lease = LockGrant(token: .random(), fencingToken: 1, validUntil: .seconds(100))
    #expect(schedule(.seconds(60), .seconds(7)).giveUpTime(lease) == .seconds(93))
  }
}

@Suite struct SidecarStatusTests {
  private let status = SidecarStatus()
  private let lease = SidecarStatus.Lease(
    fencingToken: 7, validUntil: .seconds(100), giveUpAt: .seconds(93))

  @Test func holdsNothingAtFirst() {
    #expect(status.lease(at: .zero) == nil)
    #expect(status.lastToken == nil && !status.isGateOpen)
  }

  /// A process that was frozen reports the loss before its renewal loop runs again.
  @Test func expiryIsEvaluatedOnRead() {
    status.hold(Token("t"), lease)
    status.openGate()
    #expect(status.lease(at: .seconds(93) - .nanoseconds(1)) == lease)
    #expect(status.lease(at: .seconds(93)) == nil)
    #expect(status.lease(at: .seconds(5000)) == nil)
  }

  @Test func theTokenOutlivesTheLease() {
    status.hold(Token("t"), lease)
    status.clear()
    #expect(status.lease(at: .zero) == nil && status.lastToken == Token("t"))
  }
}
