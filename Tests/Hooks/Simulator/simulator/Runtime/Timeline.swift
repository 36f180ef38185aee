import Logging

/// What happened in one simulation, a line for each event.
// Confined to the scheduler's thread.
final class Timeline: @unchecked Sendable {
  /// What is recorded. It has no effect on the simulation.
  enum Detail: Comparable {
    case nothing
    /// Faults, applications, and what the programs log about their locks and permits.
    case events
    /// Also every message and every warning.
    case messages
  }

  private struct Handler: LogHandler {
    let timeline: Timeline
    let process: SimulatedProcess
    var metadata = Logger.Metadata()
    var logLevel = Logger.Level.notice

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
      get { metadata[key] }
      set { metadata[key] = newValue }
    }

    func log(event: LogEvent) {
      guard process.isAlive else { return }
      let fields = (event.metadata ?? [:]).map { " \($0.key)=\($0.value)" }.sorted().joined()
      timeline.record(
        process.name, "\(event.message)\(fields)", event.level == .warning ? .messages : .events)
    }
  }

  static let silent = Logger(label: "") { _ in SwiftLogNoOpLogHandler() }

  private(set) var lines: [String] = []
  var detail: Detail
  private let scheduler: Scheduler

  init(_ detail: Detail, _ scheduler: Scheduler) {
    self.detail = detail
    self.scheduler = scheduler
  }

  func record(_ subject: String, _ text: @autoclosure () -> String, _ level: Detail = .events) {
    guard level <= detail else { return }
    let (seconds, fraction) = scheduler.microseconds.quotientAndRemainder(dividingBy: 1_000_000)
    let time = "\(seconds).\(String(1_000_000 + fraction).dropFirst())"
    lines.append(
      "\(Self.padding(time, to: 11))\(time)  \(subject)\(Self.padding(subject, to: 17)) \(text())")
  }

  func logger(for process: SimulatedProcess) -> Logger {
    if detail == .nothing { return Self.silent }
    return Logger(label: "") { _ in Handler(timeline: self, process: process) }
  }

  private static func padding(_ text: String, to width: Int) -> String {
    String(repeating: " ", count: max(width - text.count, 0))
  }
}
