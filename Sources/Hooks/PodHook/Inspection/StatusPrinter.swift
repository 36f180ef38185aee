package import Coordination
import ServiceKit

/// Prints what `status` finds: once, or again whenever it has changed.
package struct StatusPrinter: Sendable {
  private let format: OutputFormat
  private let isWatching: Bool
  private let output: TerminalOutput
  private let time: any MonotonicTime
  private let secondsSince1970: @Sendable () -> Int

  /// Between two questions to the store.
  private static let interval = Duration.seconds(2)

  package init(
    format: OutputFormat, isWatching: Bool, output: TerminalOutput = .standard(),
    time: any MonotonicTime = SystemTime(),
    secondsSince1970: @escaping @Sendable () -> Int = { WallClock.now.seconds }
  ) {
    self.format = format
    self.isWatching = isWatching
    self.output = output
    self.time = time
    self.secondsSince1970 = secondsSince1970
  }

  /// - Parameter ask: asks the store. Only the first answer has to come: a store that is away later on
  ///   is asked again.
  package func run<Report: StatusReport>(
    _ ask: @escaping @Sendable () async throws -> StatusAnswer<Report>
  ) async throws {
    guard isWatching else {
      let answer = try await ask()
      _ = try print(answer.reports)
      warnings(answer).forEach(output.warn)
      return
    }
    try await untilInterrupted { try await watch(ask) }
  }

  /// - Returns: false if nobody reads it any more.
  private func print<Report: StatusReport>(_ reports: [Report]) throws -> Bool {
    let isTaken = output.write(try text(reports))
    if reports.isEmpty, format.isTable { output.warn(Report.nothing) }
    return isTaken
  }

  private func text<Report: StatusReport>(_ reports: [Report]) throws -> String {
    try format.text(reports, now: secondsSince1970(), isColoured: output.isColoured)
  }

  private func warnings<Report: StatusReport>(_ answer: StatusAnswer<Report>) -> [String] {
    var warnings = answer.faults.map { "warning: " + TextTable.printable("\($0)") }
    let hidden = format == .name ? answer.reports.count { !$0.hasPlainKey } : 0
    if hidden > 0 {
      warnings.append("warning: \(hidden) with line breaks or the like in the key: see -o json")
    }
    return warnings
  }

  package func watch<Report: StatusReport>(
    _ ask: @Sendable () async throws -> StatusAnswer<Report>
  ) async throws {
    let isInPlace = output.isTerminal && format.isTable
    var screen = ReplacedText()
    var answer = try await ask()
    var shown: [Report.State]?
    var said: [String] = []
    var outage: String?
    while true {
      let warnings = warnings(answer) + (outage.map { [$0] } ?? [])
      if isInPlace {
        // Ages go on, too.
        let notes = (answer.reports.isEmpty ? [Report.nothing] : []) + warnings
        let text = try text(answer.reports) + notes.map { $0 + "\n" }.joined()
        guard output.write(screen.next(text, height: output.height())) else { return }
      } else {
        let states = answer.reports.map(\.state)
        if states != shown {
          if shown != nil, let separator { _ = output.write(separator) }
          guard try print(answer.reports) else { return }
        }
        shown = states
        for warning in warnings where !said.contains(warning) { output.warn(warning) }
        said = warnings
      }
      try await time.sleep(for: Self.interval)
      do {
        answer = try await ask()
        outage = nil
      } catch let fault as any ClaimFault {
        // Its words change from one question to the next, the outage does not.
        outage =
          outage ?? "warning: \(TextTable.printable("\(fault)")); asking again until it answers"
      }
    }
  }

  /// Between two answers.
  private var separator: String? {
    switch format {
    case .table, .wide, .name: "\n"
    case .yaml: "---\n"
    case .json: nil
    }
  }
}
