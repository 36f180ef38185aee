import Core

extension Duration {
  /// This TTL minus an allowance for clock drift of 1 % plus 2 ms.
  package var minusClockDrift: Duration { self - self / 100 - .milliseconds(2) }

  /// This instant, rounded down to a quarter of a second. The timers of many waiters then fire
  /// together, and wake their thread only once.
  package var coalesced: Duration { .milliseconds(inMilliseconds / 250 * 250) }
}
