extension Duration {
  /// The duration in the format of the AGE column of `kubectl get`, such as `90s` or `3h5m`.
  package var age: String {
    let seconds = max(components.seconds, 0)
    let minutes = seconds / 60
    let hours = seconds / 3600
    let days = seconds / 86_400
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
