package import JSON

/// Something that a model may ask for and this process does for it.
package protocol AgentTool: Sendable {
  /// What the model is told of it.
  var definition: ToolDefinition { get }

  /// Does it.
  ///
  /// Runs in a task that is cancelled when its time is over or nobody wants the result any more.
  ///
  /// - Parameters:
  ///   - arguments: an object, checked against nothing: models get arguments wrong.
  ///   - progress: for people who wait, in a few words, such as `reading example.org`.
  /// - Throws: ``ToolError`` for what the model should know and can do something about. Any other
  ///   error is told to it in general words and logged.
  func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult
}

/// What a model is told of a tool, as the `function` of an entry of `tools`
/// (https://platform.openai.com/docs/guides/function-calling).
package struct ToolDefinition: Sendable, Hashable {
  /// At most 64 of `A-Z a-z 0-9 _ -`.
  package var name: String
  /// When to use it, and what comes back.
  package var description: String
  /// A JSON Schema of type `object`.
  package var parameters: JSONValue
  /// Whether the same arguments have the same result for some minutes, whoever asks.
  package var isCacheable: Bool
  /// Whether a call has to wait for those that the model has put before it. Others run side by side.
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
