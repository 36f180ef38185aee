package import JSON

/// A tool that the model can call and this process runs.
package protocol AgentTool: Sendable {
  var definition: ToolDefinition { get }

  /// Returns where a call would send its arguments, or nil if it would send nothing.
  func target(of arguments: JSONValue) -> ToolTarget?

  /// Runs the tool. The task is cancelled on timeout or when the result is no longer needed.
  ///
  /// - Parameter arguments: A JSON object. It has not been validated against the schema.
  /// - Parameter progress: Receives short status messages, such as `reading example.org`.
  /// - Throws: ``ToolError`` for a failure that the model should see. Other errors are logged, and
  ///   the model gets a generic message.
  func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult
}

/// The description of a tool that is sent to the model
/// (https://platform.openai.com/docs/guides/function-calling).
package struct ToolDefinition: Sendable, Hashable {
  /// At most 64 characters from `A-Z a-z 0-9 _ -`.
  package var name: String
  /// When to use the tool and what it returns.
  package var description: String
  /// A JSON Schema of type `object`.
  package var parameters: JSONValue
  /// Whether results may be cached by arguments and shared between users who have the same
  /// account.
  package var isCacheable: Bool
  /// Whether calls of this tool run one at a time, in order. Other calls run concurrently.
  package var isSequential: Bool
  /// Whether the model can read a long result in parts. `parameters` must then have the integer
  /// `offset`, which the agent applies to the result and does not pass to the tool.
  package var isPaged: Bool
  /// What the tool's server says about using its tools. It is added to the system message.
  package var instructions: Instructions?

  /// Usage instructions from a third party.
  package struct Instructions: Sendable, Hashable {
    /// The origin, such as `MCP server wiki`.
    let source: String
    let text: String

    package init(_ text: String, source: String) {
      self.text = text
      self.source = source
    }
  }

  package init(
    name: String, description: String, parameters: JSONValue, isCacheable: Bool = false,
    isSequential: Bool = false, isPaged: Bool = false
  ) {
    self.name = name
    self.description = description
    self.parameters = parameters
    self.isCacheable = isCacheable
    self.isSequential = isSequential
    self.isPaged = isPaged
  }
}
