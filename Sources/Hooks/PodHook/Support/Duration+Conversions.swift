extension Duration {
  /// Whole milliseconds, truncated.
  var inMilliseconds: Int64 {
    components.seconds * 1000 + components.attoseconds / 1_000_000_000_000_000
  }

  /// Seconds, rounded to the millisecond.
  var inSeconds: Double {
    Double(components.seconds) + (Double(components.attoseconds) / 1e15).rounded() / 1e3
  }

  /// This interval with up to 20 % of random jitter, so that pollers do not run in step.
  var jittered: Duration { self * Double.random(in: 0.8...1.2) }

  /// The duration in the format of the AGE column of `kubectl get`, such as `90s` or `3h5m`.
  var age: String {
    let seconds = max(components.seconds, 0)
    let (minutes, hours, days) = (seconds / 60, seconds / 3600, seconds / 86_400)
    func text(_ count: Int64, _ unit: String, _ rest: Int64, _ smaller: String) -> String {
      rest == 0 ? "\(count)\(unit)" : "\(count)\(unit)\(rest)\(smaller)"
    }
    switch seconds {
    case ..<120: return "\(seconds)s"
    case ..<600: return text(minutes, "m", seconds % 60, "s")
    case ..<(3 * 3600): return "\(minutes)m"
    case ..<(8 * 3600): return text(hours, "h", minutes % 60, "m")
    case ..<(48 * 3600): return "\(hours)h"
    case ..<(8 * 86_400): return text(days, "d", hours % 24, "h")
    case ..<(2 * 365 * 86_400): return "\(days)d"
    case ..<(8 * 365 * 86_400): return text(days / 365, "y", days % 365, "d")
    default: return "\(days / 365)y"
    }
  }
}
