import Glibc

/// Converts the kubelet's instants to Unix time, for comparison with a local Redis server's times.
struct UnixClock: Sendable {
  private let anchor: ContinuousClock.Instant
  private let seconds: Double

  init() {
    // Both clocks must be read at the same moment: discard a reading that was interrupted.
    var now = timespec()
    var before: ContinuousClock.Instant
    repeat {
      before = .now
      clock_gettime(CLOCK_REALTIME, &now)
    } while ContinuousClock.now - before > .milliseconds(1)
    anchor = before
    seconds = Double(now.tv_sec) + Double(now.tv_nsec) / 1e9
  }

  /// Seconds since 1970.
  func time(of instant: ContinuousClock.Instant) -> Double {
    let (whole, attoseconds) = (instant - anchor).components
    return seconds + Double(whole) + Double(attoseconds) / 1e18
  }
}
