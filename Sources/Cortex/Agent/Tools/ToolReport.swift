/// The outcome of a tool call, for metrics and the log.
package struct ToolReport: Sendable {
  package enum Outcome: String, Sendable, CaseIterable {
    case done
    case cached
    /// The tool threw an error.
    case failed
    case timedOut = "timed_out"
    /// The caller lacks the tool, the policy forbids the call, or its arguments are not an object.
    case refused
  }

  package let tool: String
  /// Nil if the call names no destination.
  package let target: ToolTarget?
  package let outcome: Outcome
  package let duration: Duration
}
