/// The outcome of a tool call, for metrics.
package struct ToolReport: Sendable {
  package enum Outcome: String, Sendable, CaseIterable {
    case done
    case cached
    /// The tool threw an error.
    case failed
    case timedOut = "timed_out"
    /// The tool does not exist, or the arguments are not a JSON object.
    case refused
  }

  package let tool: String
  package let outcome: Outcome
  package let duration: Duration
}
