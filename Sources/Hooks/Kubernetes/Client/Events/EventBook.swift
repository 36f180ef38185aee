/// Which events were reported lately: one that comes again becomes a number at the first, and only now
/// and then.
struct EventBook {
  enum Entry: Equatable {
    case create(name: String)
    case `repeat`(name: String, count: Int)
    /// Counted, and said with the next one.
    case keepQuiet
  }

  private struct Line {
    let name: String
    var count = 1
    var lastSeen: Duration
    var lastSaid: Duration
  }

  private static let capacity = 4096
  /// After so long a silence an event is a new one.
  private static let memory = Duration.seconds(600)
  private static let interval = Duration.seconds(30)

  private var lines: [PodEvent: Line] = [:]

  /// - Parameter suffix: tells this event's name from all others of its Pod.
  mutating func enter(_ event: PodEvent, now: Duration, suffix: UInt64) -> Entry {
    if var line = lines[event], now - line.lastSeen < Self.memory {
      line.count += 1
      line.lastSeen = now
      let isDue = now - line.lastSaid >= Self.interval
      if isDue { line.lastSaid = now }
      lines[event] = line
      return isDue ? .repeat(name: line.name, count: line.count) : .keepQuiet
    }
    if lines.count >= Self.capacity {
      lines = lines.filter { now - $0.value.lastSeen < Self.memory }
      // All of them are new: what comes again is said anew.
      if lines.count >= Self.capacity { lines = [:] }
    }
    // A name has at most 253 characters.
    let name = "\(event.pod.name.prefix(230)).\(String(suffix, radix: 16))"
    lines[event] = Line(name: name, lastSeen: now, lastSaid: now)
    return .create(name: name)
  }
}
