/// When a server could be used, and when not: away, or still loading its data.
struct OutageTracker: Sendable {
  typealias Instant = ContinuousClock.Instant

  /// One that begins so soon after the last goes on with it: others had no time to come back.
  static let minimumGap = Duration.seconds(15)

  /// Since when the server is away.
  private var startedAt: Instant?
  private(set) var last: RedisClient.Outage?

  var isUnavailable: Bool { startedAt != nil }

  /// The one that lasts, up to now, or else the last.
  func latest(at now: Instant) -> RedisClient.Outage? {
    startedAt.map { RedisClient.Outage(duration: $0.duration(to: now), end: now) } ?? last
  }

  /// The server cannot be used.
  mutating func begin(at now: Instant) {
    guard startedAt == nil else { return }
    if let last, last.end.duration(to: now) < Self.minimumGap {
      startedAt = now - last.duration
    } else {
      startedAt = now
    }
  }

  /// The server works.
  mutating func end(at now: Instant) {
    guard let startedAt else { return }
    last = RedisClient.Outage(duration: startedAt.duration(to: now), end: now)
    self.startedAt = nil
  }
}
