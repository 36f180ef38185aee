/// Which events were reported lately: one that comes again becomes a number at the first, and only now
/// and then.
struct EventDeduplicator {
  enum Action: Equatable {
    case create(name: String)
    case `repeat`(name: String, count: Int)
    /// Counted, and said with the next one.
    case suppress
  }

  private struct Series {
    let name: String
    var count = 1
    var lastSeen: Duration
    var lastSent: Duration
  }

  private static let capacity = 4096
  /// After so long a silence an event is a new one.
  private static let expiry = Duration.seconds(600)
  private static let interval = Duration.seconds(30)

  private var series: [PodEvent: Series] = [:]

  /// - Parameter suffix: tells this event's name from all others of its Pod.
  mutating func record(_ event: PodEvent, now: Duration, suffix: UInt64) -> Action {
    if var current = series[event], now - current.lastSeen < Self.expiry {
      current.count += 1
      current.lastSeen = now
      let isDue = now - current.lastSent >= Self.interval
      if isDue { current.lastSent = now }
      series[event] = current
      return isDue ? .repeat(name: current.name, count: current.count) : .suppress
    }
    if series.count >= Self.capacity {
      series = series.filter { now - $0.value.lastSeen < Self.expiry }
      // All of them are new: what comes again is said anew.
      if series.count >= Self.capacity { series = [:] }
    }
    // A name has at most 253 characters.
    let name = "\(event.pod.name.prefix(230)).\(String(suffix, radix: 16))"
    series[event] = Series(name: name, lastSeen: now, lastSent: now)
    return .create(name: name)
  }
}
