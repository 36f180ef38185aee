import Coordination
import Core
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// With Leases, a holder survives every outage shorter than the expiration minus one renewal
/// interval and the margin.
@Suite(.timeLimit(.minutes(2))) struct OutageTests {
  /// - Parameter failsAfter: How long a request takes to fail during the outage, in milliseconds.
  @Test(arguments: [15, 60, 137, 600], [0, 900, 60_000])
  func survivesTheLongestPromisedOutage(expiration: Int, failsAfter: Int) async throws {
    let (time, outageEnd) = (ManualTime(), Observed(Duration.zero))
    let store = ScriptedStore(time: time) { deadline in
      guard time.now < outageEnd.current else { return true }
      try? await time.sleep(until: min(deadline, time.now + .milliseconds(failsAfter)))
      return false
    }
    let claim = try await store.memory.acquire(
      LockSidecarFixture.key, as: Holder(pod: "app-0", since: 0), ttl: .seconds(120),
      deadline: .zero)
    guard case .granted(let grant) = claim else { throw UnexpectedStoreResult() }
    let fixture = LockSidecarFixture(
      token: grant.token, expiration: .seconds(expiration), margin: .seconds(3),
      compensatesForDrift: true, time: time, store: store)
    let outage = Duration.seconds(expiration - min(expiration / 3, 10) - 3)
    try await fixture.whileRunning { () async throws in
      await time.settle()
      // Each round has another jitter.
      for _ in 0..<5 {
        // The worst start is just before a renewal.
        let end = try #require(time.nextAlarm) + outage
        outageEnd.update { $0 = end }
        let old = fixture.sidecar.status.grant(at: time.now)?.validUntil
        while fixture.sidecar.status.grant(at: time.now)?.validUntil == old {
          // The attempt that succeeds also has time for its response.
          let alarm = try #require(time.nextAlarm)
          try #require(fixture.sidecar.status.grant(at: alarm + .milliseconds(500)) != nil)
          await time.step()
        }
        #expect(fixture.isReady && time.now >= end)
      }
    }
  }
}
