package import JSON

/// A tool that the model can call and this process runs.
package protocol AgentTool: Sendable {
  var definition: ToolDefinition { get }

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
  /// Whether results may be cached by arguments and shared between users.
  package var isCacheable: Bool
  /// Whether calls of this tool run one at a time, in order. Other calls run concurrently.
  package var isSequential: Bool

  package init(
    name: String, description: String, parameters: JSONValue, isCacheable: Bool = false,
    isSequential: Bool = false
  ) {
    self.name = name
    self.description = description
    self.parameters = parameters
    self.isCacheable = isCacheable
    self.isSequential = isSequential
  }
}
