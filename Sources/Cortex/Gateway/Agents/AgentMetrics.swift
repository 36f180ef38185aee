import Agent
import CoreMetrics
import Metrics
import Synchronization

/// What agents do, by tool.
final class AgentMetrics: Sendable {
  private struct Key: Hashable {
    let tool: String
    let outcome: ToolReport.Outcome
  }

  /// As many as there are tools: their names come from the configuration, and from servers that it names.
  private let timers = Mutex<[Key: Timer]>([:])

  func count(_ report: ToolReport) {
    let key = Key(tool: report.tool, outcome: report.outcome)
    let timer = timers.withLock { timers in
      if let timer = timers[key] { return timer }
      let timer = Timer(
        label: "cortex_tool_duration_seconds",
        dimensions: [("tool", report.tool), ("outcome", report.outcome.rawValue)])
      timers[key] = timer
      return timer
    }
    timer.record(duration: report.duration)
  }
}
