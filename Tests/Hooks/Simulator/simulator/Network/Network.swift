/// Decides when the messages between machines arrive.
// Confined to the scheduler's thread.
final class Network: @unchecked Sendable {
  /// What a message is for, such as a sidecar's `release`.
  struct MessageKind: Hashable, CustomStringConvertible {
    let operation: String
    var client = SimulatedProcess.Role.server
    /// What a reply says, such as an HTTP status. Nil for a request.
    var outcome: String?

    var isReply: Bool { outcome != nil }
    var description: String { outcome.map { "the reply (\($0)) to \(operation)" } ?? operation }
  }

  /// What happens to a message.
  enum Fate {
    case delivered
    /// It arrives when it is released, and holds up the later messages of its connection.
    case late(Hold)
    /// A copy arrives on another connection when it is released, as after a proxy's retry.
    case repeated(Hold)
    /// Its connection carries nothing more, and neither side is told.
    case lost
    /// Its connection is reset before it arrives.
    case reset
  }

  /// Keeps messages back until it is released.
  final class Hold {
    private var actions: [() -> Void]? = []

    var isReleased: Bool { actions == nil }

    func onRelease(_ action: @escaping () -> Void) {
      if actions?.append(action) == nil { action() }
    }

    func release() { for action in actions.take() ?? [] { action() } }
  }

  /// The messages from one machine to another do not arrive. Nil stands for every machine.
  private struct Cut {
    let source: Machine?
    let destination: Machine?
    let end: Duration
  }

  let scheduler: Scheduler
  let timeline: Timeline
  var injector: MessageFaults?
  /// Whether a server always learns that its client has closed the connection.
  var reportsEveryClose = false
  /// The probability that an HTTP client's next request reaches the same server as its last one.
  let affinity = oneOf(0.9, 0.9, 0.2)
  private var cuts: [Cut] = []
  /// In seconds.
  private let maximumLatency = oneOf(0.002, 0.03, 0.03)

  init(_ scheduler: Scheduler, _ timeline: Timeline) {
    self.scheduler = scheduler
    self.timeline = timeline
  }

  /// It varies widely, so that one message often loses a race against a chain of others.
  var latency: Duration { .random(seconds: 0.000_05...maximumLatency) }

  func cut(from source: Machine?, to destination: Machine?, for duration: Duration) {
    cuts.append(Cut(source: source, destination: destination, end: scheduler.now + duration))
    scheduler.after(duration) { [self] in cuts.removeAll { $0.end <= scheduler.now } }
  }

  /// How long a partition still keeps `source` from reaching `destination`, or nil if none does.
  func partitionTime(from source: Machine, to destination: Machine) -> Duration? {
    cuts.filter {
      ($0.source ?? source) === source && ($0.destination ?? destination) === destination
    }.map { $0.end - scheduler.now }.max()
  }
}
