/// Records the periods in which a Redis server was unreachable or loading its data.
struct OutageTracker: Sendable {
  typealias Instant = ContinuousClock.Instant

  /// An outage that starts within this time continues the previous one, because other clients have
  /// had no time to recover.
  static let minimumGap = Duration.seconds(15)

  /// The start of the ongoing outage.
  private var startedAt: Instant?
  private(set) var last: RedisClient.Outage?

  var isUnavailable: Bool { startedAt != nil }

  /// Returns the ongoing outage up to `now`, or else the last one.
  func latest(at now: Instant) -> RedisClient.Outage? {
    startedAt.map { RedisClient.Outage(duration: $0.duration(to: now), end: now) } ?? last
  }

  mutating func begin(at now: Instant) {
    guard startedAt == nil else { return }
    if let last, last.end.duration(to: now) < Self.minimumGap {
      startedAt = now - last.duration
    } else {
      startedAt = now
    }
  }

  mutating func end(at now: Instant) {
    guard let startedAt else { return }
    last = RedisClient.Outage(duration: startedAt.duration(to: now), end: now)
    self.startedAt = nil
  }
}
