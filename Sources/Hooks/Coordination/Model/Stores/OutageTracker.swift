/// Infers outages from the outcomes of requests. One lasts from a failure to the next success.
struct OutageTracker: Sendable {
  /// A server that is starting can cause a few short outages after a long one.
  private static let maximumOutages = 8
  /// A store that takes this long for a write can fail the renewals that queue behind one another,
  /// although each write succeeds.
  private static let contendedLatency = Duration.milliseconds(250)
  /// How long nothing must have failed for such a write to end an outage.
  private static let quietTime = Duration.seconds(15)

  private var lastFailure: Duration?
  private var lastSuccess: Duration?
  private var failingSince: Duration?
  private var ended: [(duration: Duration, at: Duration)] = []

  mutating func recordFailure(startedAt start: Duration) {
    lastFailure = max(start, lastFailure ?? start)
    failingSince = failingSince ?? max(start, lastSuccess ?? start)
  }

  /// - Parameter latency: How long the request took.
  mutating func recordSuccess(now: Duration, latency: Duration = .zero) {
    if latency >= Self.contendedLatency, let lastFailure, now - lastFailure < Self.quietTime {
      return
    }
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
