import Glibc

/// The system's continuous clock and real-time clock. All instances have the same origin.
package struct SystemTime: TimeSource {
  /// Shortly before the first use in this process, so that every instant is positive.
  private static let origin = ContinuousClock.now - .seconds(1)

  package init() {}

  static func instant(_ instant: ContinuousClock.Instant) -> Duration { instant - origin }

  package var now: Duration { Self.instant(.now) }

  package var unixMilliseconds: Int {
    var time = timespec()
    clock_gettime(CLOCK_REALTIME, &time)
    return time.tv_sec * 1000 + time.tv_nsec / 1_000_000
  }

  package func sleep(until instant: Duration) async throws {
    try await ContinuousClock().sleep(until: Self.origin + instant)
  }
}
