/// Folds repeats of a recent Kubernetes Event into its series count, and rate-limits the updates.
struct EventDeduplicator {
  /// The request to send for one occurrence of an Event.
  enum Action: Equatable {
    case create(name: String)
    case update(name: String, count: Int)
    /// The repeat is counted and will be included in the next update.
    case suppress
  }

  private struct Series {
    let name: String
    var count = 1
    var lastSeen: Duration
    var lastSent: Duration
  }

  private static let capacity = 4096
  /// An Event that has not recurred for this long starts a new series.
  private static let expiry = Duration.seconds(600)
  private static let interval = Duration.seconds(30)

  private var series: [PodEvent: Series] = [:]

  /// Counts one occurrence of an Event and decides what to send.
  ///
  /// - Parameter suffix: Makes the Event's name unique among those of its Pod.
  mutating func record(_ event: PodEvent, now: Duration, suffix: UInt64) -> Action {
    if var current = series[event], now - current.lastSeen < Self.expiry {
      current.count += 1
      current.lastSeen = now
      let isDue = now - current.lastSent >= Self.interval
      if isDue { current.lastSent = now }
      series[event] = current
      return isDue ? .update(name: current.name, count: current.count) : .suppress
    }
    if series.count >= Self.capacity {
      series = series.filter { now - $0.value.lastSeen < Self.expiry }
      // Every series is recent, so drop them all. Repeats will create new Events.
      if series.count >= Self.capacity { series = [:] }
    }
    // A name has at most 253 characters.
    let name = "\(event.pod.name.prefix(230)).\(String(suffix, radix: 16))"
    series[event] = Series(name: name, lastSeen: now, lastSent: now)
    return .create(name: name)
  }
}
