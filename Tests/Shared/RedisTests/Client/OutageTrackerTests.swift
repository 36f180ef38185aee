import Testing

@testable import Redis

@Suite struct OutageTrackerTests {
  private let start = ContinuousClock.now

  private func outages(_ spans: (from: Int, to: Int)...) -> OutageTracker {
    var outages = OutageTracker()
    for span in spans {
      outages.begin(at: start + .seconds(span.from))
      // Attempts in between that fail change nothing.
      outages.begin(at: start + .seconds(span.to))
      #expect(outages.isUnavailable)
      outages.end(at: start + .seconds(span.to))
      #expect(!outages.isUnavailable)
    }
    return outages
  }

  @Test func thereIsNoOutageInitially() {
    var outages = OutageTracker()
    outages.end(at: start)
    #expect(outages.last == nil && !outages.isUnavailable)
  }

  @Test func anOutageLastsUntilTheFirstSuccess() {
    #expect(outages((3, 13)).last == .init(duration: .seconds(10), end: start + .seconds(13)))
  }

  @Test func outagesWithAShortGapAreMerged() {
    #expect(outages((0, 200), (201, 202)).last?.duration == .seconds(201))
    #expect(outages((0, 1), (15, 17), (20, 30)).last?.duration == .seconds(13))
  }

  @Test func anOngoingOutageEndsNow() {
    var outages = outages((0, 2))
    outages.begin(at: start + .seconds(40))
    let latest = outages.latest(at: start + .seconds(70))
    #expect(latest == .init(duration: .seconds(30), end: start + .seconds(70)))
    outages.end(at: start + .seconds(71))
    #expect(outages.latest(at: start + .seconds(99))?.duration == .seconds(31))
  }

  @Test func outagesWithALongGapAreSeparate() {
    #expect(outages((0, 200), (215, 216)).last?.duration == .seconds(1))
  }
}
