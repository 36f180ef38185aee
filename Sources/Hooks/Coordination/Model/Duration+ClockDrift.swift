extension Duration {
  /// This TTL minus an allowance for clock drift of 1 % plus 2 ms.
  package var minusClockDrift: Duration { self - self / 100 - .milliseconds(2) }
}
