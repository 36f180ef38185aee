/// Infers outages from the outcomes of requests. One lasts from a failure to the next success.
struct OutageTracker: Sendable {
  /// A server that is starting can cause a few short outages after a long one.
  private static let maximumOutages = 8

  private var lastSuccess: Duration?
  private var failingSince: Duration?
  private var ended: [(duration: Duration, at: Duration)] = []

  mutating func recordFailure(startedAt start: Duration) {
    failingSince = failingSince ?? max(start, lastSuccess ?? start)
  }

  mutating func recordSuccess(now: Duration) {
    if let failingSince, now - failingSince >= .seconds(1) {
      ended = ended.suffix(Self.maximumOutages - 1) + [(now - failingSince, now)]
    }
    lastSuccess = now
    failingSince = nil
  }

  /// Returns the last outages, including one that has not ended.
  func recent(now: Duration) -> [Outage] {
    let current = failingSince.map { [(duration: now - $0, at: now)] } ?? []
    return (ended + current).map { Outage(duration: $0.duration, endedAgo: now - $0.at) }
  }
}
