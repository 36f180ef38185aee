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
      var fields: String {
        (event.metadata ?? [:]).map { " \($0.key)=\($0.value)" }.sorted().joined()
      }
      let branch = Branch(rawValue: event.message.description)
      let isNoise = event.level == .warning && branch == nil
      timeline.record(process.name, "\(event.message)\(fields)", isNoise ? .messages : .events)
      if let branch { timeline.onBranch(branch, process) }
    }
  }

  /// The subject of the lines that say who has a lock in the store.
  static let owner = "owner"
  static let silent = Logger(label: "") { _ in SwiftLogNoOpLogHandler() }

  private(set) var lines: [String] = []
  var detail: Detail
  /// Called whenever a process takes a rare branch, whatever the detail.
  var onBranch: (Branch, SimulatedProcess) -> Void = { _, _ in }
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
    Logger(label: "") { _ in Handler(timeline: self, process: process) }
  }

  /// The lines that explain a violation: the latest about each Pod that it names, the latest changes
  /// of the store's owner, the latest faults, and the very last ones.
  static func excerpt(of lines: [String], about violation: String) -> [String] {
    func words(_ text: String) -> [Substring] { text.split { " /,".contains($0) } }
    func last(_ count: Int, where matches: ([Substring]) -> Bool) -> [Int] {
      lines.indices.filter { matches(words(lines[$0])) }.suffix(count)
    }
    var chosen = Set(lines.indices.suffix(15))
    for pod in words(violation) where pod.hasPrefix("pod-") {
      chosen.formUnion(last(20) { $0.contains(pod) })
    }
    for subject in [owner, "fault"] { chosen.formUnion(last(12) { $0[1] == subject }) }
    return chosen.sorted().flatMap { index in
      index == 0 || chosen.contains(index - 1) ? [lines[index]] : ["          …", lines[index]]
    }
  }

  private static func padding(_ text: String, to width: Int) -> String {
    String(repeating: " ", count: max(width - text.count, 0))
  }
}
