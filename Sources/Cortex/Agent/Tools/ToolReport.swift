/// What became of a call, for metrics.
package struct ToolReport: Sendable {
  package enum Outcome: String, Sendable, CaseIterable {
    case done
    /// The result of an earlier call was used again.
    case cached
    /// The tool said why not.
    case failed
    case timedOut = "timed_out"
    /// There is no such tool, or its arguments are no JSON.
    case refused
  }

  package let tool: String
  package let outcome: Outcome
  package let duration: Duration
}
