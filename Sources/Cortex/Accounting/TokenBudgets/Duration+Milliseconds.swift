extension Duration {
  /// Whole milliseconds, for timeouts that must not end early. Saturates instead of overflowing.
  var millisecondsRoundedUp: Int64 {
    let (seconds, attoseconds) = components
    guard seconds.magnitude < 1 << 50 else { return seconds < 0 ? -(1 << 60) : 1 << 60 }
    let fraction = attoseconds / 1_000_000_000_000_000
    let isWhole = attoseconds <= fraction * 1_000_000_000_000_000
    return seconds * 1000 + fraction + (isWhole ? 0 : 1)
  }

  /// Whole milliseconds from 1 ms to 366 days, the range of rate limit windows and reservations.
  var clampedMilliseconds: Int64 { min(max(millisecondsRoundedUp, 1), 366 * 86_400_000) }
}
