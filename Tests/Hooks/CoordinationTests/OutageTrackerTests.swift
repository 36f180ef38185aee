import Testing

@testable import Coordination

@Suite("Outages that explain missed heartbeats")
struct OutageTrackerTests {
  /// Each 3 seconds for a minute, one request fails and one write succeeds.
  private func contended(latency: Duration) -> OutageTracker {
    var tracker = OutageTracker()
    for second in stride(from: 3, through: 60, by: 3) {
      tracker.recordFailure(startedAt: .seconds(second - 3))
      tracker.recordSuccess(now: .seconds(second), latency: latency)
    }
    return tracker
  }

  private func protectsHolders(_ tracker: OutageTracker, at second: Int) -> Bool {
    tracker.recent(now: .seconds(second)).contains {
      $0.explainsMissedRenewals(staleAfter: .seconds(20))
    }
  }

  @Test(arguments: [300, 1000, 2350])
  func slowWritesEndAnOutageOnlyOnceNothingFails(milliseconds: Int) {
    var tracker = contended(latency: .milliseconds(milliseconds))
    #expect(protectsHolders(tracker, at: 61))
    tracker.recordSuccess(now: .seconds(75), latency: .milliseconds(milliseconds))
    #expect(!protectsHolders(tracker, at: 81))
  }

  @Test func failuresBetweenFastWritesAreNoOutage() {
    #expect(!protectsHolders(contended(latency: .milliseconds(10)), at: 61))
  }
}
