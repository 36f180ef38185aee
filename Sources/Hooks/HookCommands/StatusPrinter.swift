import Coordination
package import Core
package import HookStatus
import ServiceKit

/// Prints the locks or semaphores that `status` selects, either once or on every change
/// (`--watch`).
package struct StatusPrinter: Sendable {
  private let format: OutputFormat
  private let isWatching: Bool
  private let output: TerminalOutput
  private let time: any TimeSource

  /// The polling interval of `--watch`.
  private static let interval = Duration.seconds(2)

  /// - Parameter isWatching: Whether to keep printing changes until SIGINT or SIGTERM.
  package init(
    format: OutputFormat, isWatching: Bool, output: TerminalOutput = .standard(),
    time: any TimeSource = SystemTime()
  ) {
    self.format = format
    self.isWatching = isWatching
    self.output = output
    self.time = time
  }

  /// Prints the reports to standard output, and warnings to standard error.
  ///
  /// - Parameter fetch: Reads from the store. When watching, only the first call must succeed;
  ///   later store errors are retried.
  /// - Throws: The error of `fetch`.
  package func run(
    _ fetch: @escaping @Sendable () async throws -> StatusResult
  ) async throws {
    guard isWatching else {
      let result = try await fetch()
      _ = print(result)
      warnings(result).forEach(output.warn)
      return
    }
    try await untilInterrupted { try await watch(fetch) }
  }

  /// - Returns: `false` if standard output is closed.
  private func print(_ result: StatusResult) -> Bool {
    let isWritten = output.write(text(result))
    if result.reports.isEmpty, format.isTable { output.warn(result.emptyMessage) }
    return isWritten
  }

  private func text(_ result: StatusResult) -> String {
    format.text(result, now: time.unixSeconds, isColored: output.isColored)
  }

  private func warnings(_ result: StatusResult) -> [String] {
    var warnings = result.errors.map { "warning: " + TextTable.printable("\($0)") }
    if let failure = result.queueFailure {
      warnings.append("warning: " + TextTable.printable(failure))
    }
    let hidden = format == .name ? result.reports.count { !$0.hasPlainKey } : 0
    if hidden > 0 {
      warnings.append("warning: \(hidden) with control characters in the key: see -o json")
    }
    return warnings
  }

  func watch(
    _ fetch: @Sendable () async throws -> StatusResult
  ) async throws {
    let isInPlace = output.isTerminal && format.isTable
    var screen = InPlaceRenderer()
    var result = try await fetch()
    var shown: [KeyReport.State]?
    var printedWarnings: [String] = []
    var outage: String?
    while true {
      let warnings = warnings(result) + (outage.map { [$0] } ?? [])
      if isInPlace {
        // Redraw even without changes, because ages advance.
        let notes = (result.reports.isEmpty ? [result.emptyMessage] : []) + warnings
        let frame = text(result) + notes.map { $0 + "\n" }.joined()
        guard output.write(screen.next(frame, height: output.height())) else { return }
      } else {
        let states = result.reports.map(\.state)
        if states != shown {
          // JSON has one line per output. The other formats get an empty line in between.
          if shown != nil, format != .json { _ = output.write("\n") }
          guard print(result) else { return }
        }
        shown = states
        for warning in warnings where !printedWarnings.contains(warning) { output.warn(warning) }
        printedWarnings = warnings
      }
      try await time.sleep(for: Self.interval)
      do {
        result = try await fetch()
        outage = nil
      } catch let error as StoreError {
        // Keep the first message, so that one outage is reported only once.
        outage =
          outage ?? "warning: \(TextTable.printable("\(error)")); retrying"
      }
    }
  }
}
