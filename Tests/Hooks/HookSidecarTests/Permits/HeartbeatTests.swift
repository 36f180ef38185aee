import Coordination
import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct HeartbeatTests {
  @Test func followsTheIntervalWithJitter() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      var pauses: Set<Duration> = []
      for _ in 0..<20 {
        let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
        #expect(pause >= .seconds(27) && pause <= .seconds(33))
        pauses.insert(pause)
        await fixture.time.step()
        #expect(fixture.isReady)
        #expect(try await fixture.own().first?.renewalAge == .zero)
      }
      #expect(pauses.count > 1)
      #expect(fixture.queue.calls.count { $0 == .heartbeat } == 21)
      #expect(fixture.exposes("permit_renewed_total 20"))
    }
  }

  @Test(arguments: [(-1.0, 127), (0.0, 130), (1.0, 133)])
  func jitterIsATenth(jitter: Double, seconds: Int) {
    let policy = RenewalPolicy.failOpen(interval: .seconds(30))
    let grant = HeldGrant(token: .random(), validUntil: .seconds(200))
    #expect(
      policy.nextRenewal(of: grant, start: .seconds(100), now: .seconds(102), jitter: jitter)
        == .seconds(seconds))
    #expect(
      policy.nextAttempt(for: grant, start: .seconds(99), now: .seconds(100)) == .seconds(103))
  }

  /// Permits fail open: an unavailable store never stops the application.
  @Test func applicationKeepsRunningWithoutTheStore() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.queue.fail(.heartbeat)
      await fixture.time.step()
      for _ in 0..<100 {
        #expect(fixture.isReady)
        #expect(fixture.time.nextAlarm == fixture.time.now + .seconds(3))
        await fixture.time.step()
      }
      #expect(fixture.time.now > .seconds(1000) + fixture.queue.staleAfter * 2)
      #expect(fixture.exposes("permit_renewal_failures_total 101"))
      #expect(
        fixture.exposes("permit_held 1")
          && fixture.supervisors.grant == PermitSidecarFixture.unlimitedGrant)
      #expect(
        fixture.logs.lines.contains {
          $0.hasPrefix("warning: permit could not be renewed") && $0.contains("connection refused")
        })
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().first?.renewalAge == .zero)
      let pause = try #require(fixture.time.nextAlarm) - fixture.time.now
      #expect(pause >= .seconds(27))
    }
  }

  @Test func heartbeatWithALostResponseIsRetried() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.queue.loseResponses(to: .heartbeat)
      await fixture.time.step(2)
      fixture.queue.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.own().count == 1)
    }
  }

  /// Its permit is still in flight, so the heartbeat succeeds.
  @Test func frozenSidecarContinuesIfItsPermitWasNotReclaimed() async throws {
    let fixture = try await PermitSidecarFixture.claimed()
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.time.advance(by: .seconds(3600))
      await fixture.time.settle()
      #expect(fixture.isReady)
      #expect(try await fixture.own().map(\.token) == [fixture.configuration.token])
      #expect(try await fixture.own().first?.renewalAge == .zero)
    }
  }

  @Test func nothingButItsOwnPermitIsTouched() async throws {
    let fixture = try await PermitSidecarFixture.claimed(length: 3)
    let others = try await fixture.queue.occupy(length: 3)
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(3)
      let silent = try await fixture.queue.inFlight().filter { others.contains($0.token) }
      let expected = fixture.time.now - .seconds(1000)
      #expect(silent.map(\.renewalAge) == [expected, expected])
    }
  }
}
