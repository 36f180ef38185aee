extension Duration {
  /// Whole milliseconds, truncated.
  package var inMilliseconds: Int64 {
    components.seconds * 1000 + components.attoseconds / 1_000_000_000_000_000
  }

  /// Seconds, rounded to the millisecond.
  package var inSeconds: Double {
    Double(components.seconds) + (Double(components.attoseconds) / 1e15).rounded() / 1e3
  }

  /// This interval with up to 20 % of random jitter, so that pollers do not run in step.
  package var jittered: Duration { self * Double.random(in: 0.8...1.2) }
}
