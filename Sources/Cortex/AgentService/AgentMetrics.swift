import Agent
import CoreMetrics
import Metrics
import Synchronization

/// Records the duration and outcome of agents' tool calls.
final class AgentMetrics: Sendable {
  private struct Key: Hashable {
    let tool: String
    let outcome: ToolReport.Outcome
  }

  /// Bounded, because tool names come from the configuration and its MCP servers, not from clients.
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
