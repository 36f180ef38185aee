import Coordination
import Core
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// With Leases, a holder survives every outage shorter than the expiration minus one renewal
/// interval and the margin. It also survives a store that is slow.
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
    let fixture = try await fixture(store, time, expiration: expiration)
    let outage = Duration.seconds(expiration - min(expiration / 3, 10) - 3)
    try SteppedSidecar.run(fixture) { sidecar in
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
          try sidecar.step()
        }
        #expect(fixture.isReady && time.now >= end)
      }
    }
  }

  /// - Parameter losesEvery: Which requests get no response at all, or 0 if none.
  @Test(arguments: [(4, 0), (20, 0), (27, 0), (2, 2)])
  func aRenewalCountsIfItCompletesInTime(seconds: Int, losesEvery: Int) async throws {
    let time = ManualTime()
    let requests = Observed((total: 0, running: 0, mostRunning: 0))
    let store = ScriptedStore(time: time) { deadline in
      let number = requests.update {
        $0.total += 1
        $0.running += 1
        $0.mostRunning = max($0.mostRunning, $0.running)
        return $0.total
      }
      defer { requests.update { $0.running -= 1 } }
      let isLost = losesEvery > 0 && number.isMultiple(of: losesEvery)
      let response = isLost ? deadline + .seconds(1) : time.now + .seconds(seconds)
      try? await time.sleep(until: min(deadline, response))
      return time.now >= response
    }
    let fixture = try await fixture(store, time, expiration: 60)
    try SteppedSidecar.run(fixture) { sidecar in
      let end = time.now + .seconds(600)
      while !fixture.isReady, time.now < end { try sidecar.step() }
      #expect(time.now == end - .seconds(600 - seconds))
      while time.now < end {
        try sidecar.step()
        try #require(fixture.isReady)
      }
    }
    #expect(requests.current.mostRunning == 2)
  }

  @Test func hedgesAreRareWhileMuchTimeIsLeft() async throws {
    let time = ManualTime()
    let takeover = time.now
    let starts = Observed<[Duration]>([])
    let store = ScriptedStore(time: time) { deadline in
      guard time.now > takeover else { return true }
      starts.update { $0.append(time.now) }
      try? await time.sleep(until: deadline)
      return false
    }
    let fixture = try await fixture(store, time, expiration: 60)
    try SteppedSidecar.run(fixture) { sidecar in
      while starts.current.count < 3 { try sidecar.step() }
    }
    #expect(starts.current[1] - starts.current[0] == .seconds(10))
    #expect(starts.current[2] - starts.current[1] > .seconds(9))
  }

  private func fixture(
    _ store: ScriptedStore, _ time: ManualTime, expiration: Int
  ) async throws -> LockSidecarFixture {
    let claim = try await store.memory.acquire(
      LockSidecarFixture.key, as: Holder(pod: "app-0", since: 0), ttl: .seconds(120),
      deadline: .zero)
    guard case .granted(let grant) = claim else { throw UnexpectedStoreResult() }
    return LockSidecarFixture(
      token: grant.token, expiration: .seconds(expiration), margin: .seconds(3),
      compensatesForDrift: true, hedges: true, time: time, store: store)
  }
}
