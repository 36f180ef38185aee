/// How long to wait after failures: as client-go's reflector does, so that an API server that comes
/// back is not run over by all its clients at once.
struct Backoff: Sendable {
  private static let first = Duration.milliseconds(800)
  private static let longest = Duration.seconds(30)
  /// A failure after so long a time without one is the first again.
  private static let memory = Duration.seconds(120)

  private var next = first
  private var lastFailure: Duration?

  /// - Parameters:
  ///   - now: on any clock that only moves forward.
  ///   - random: from 0 to 1; spreads those that failed together.
  mutating func pause(now: Duration, random: Double) -> Duration {
    if let lastFailure, now - lastFailure > Self.memory { next = Self.first }
    lastFailure = now
    defer { next = min(next * 2, Self.longest) }
    return next * (1 + random)
  }
}
