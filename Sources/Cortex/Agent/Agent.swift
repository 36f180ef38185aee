package import LLMProtocols
package import Logging

/// A tool-calling loop. It calls the model, runs the tools that the model requests, and repeats
/// with their results until the model calls no more tools.
package struct Agent: Sendable {
  package var tools: ToolRegistry
  /// Where the tools, and a front end that renders the answer, may send data.
  package var egress = EgressPolicy()
  /// Whether progress is sent as reasoning, which chat front ends show, instead of to
  /// ``AgentOutput/report(progress:)``.
  package var showsProgress = false
  /// Whether the answer ends with a list of its sources, for a client that gets no annotations.
  package var listsSources = false
  /// The operator's instructions, appended to the built-in system prompt.
  package var instructions: String
  package var limits: AgentLimits
  /// The key-value store for cached tool results, the web's results in earlier turns, and suspended
  /// turns (responses that wait for the client to run its own tools). Without it, nothing is cached,
  /// and a later request lacks the results of server-side tools.
  package var store: (any AgentStore)?
  package var logger: Logger
  package var report: @Sendable (ToolReport) -> Void

  package init(
    tools: ToolRegistry, instructions: String = "", limits: AgentLimits = AgentLimits(),
    store: (any AgentStore)? = nil, logger: Logger,
    report: @escaping @Sendable (ToolReport) -> Void = { _ in }
  ) {
    self.tools = tools
    self.instructions = instructions
    self.limits = limits
    self.store = store
    self.logger = logger
    self.report = report
  }

  /// Responds to a request, and returns when `output` has received the whole response.
  ///
  /// - Parameter request: The client's request.
  /// - Parameter userMessages: The part of the request that a model call may see if it can reach the web.
  /// - Parameter owner: The caller's identity. Only the same owner can resume a suspended turn.
  /// - Parameter model: The model to call in each iteration of the loop.
  /// - Parameter name: The model name to report to the client.
  /// - Parameter output: Receives the chunks and progress messages.
  /// - Parameter spent: Accumulates the tokens of all model calls, even if this method throws.
  /// - Throws: `APIError` if the model fails, an error from `output`, or `CancellationError`.
  package func respond(
    _ request: ChatCompletionRequest, userMessages: UserMessages, for owner: String,
    using model: some AgentModel, named name: String,
    to output: inout some AgentOutput, spent: TokenCounter
  ) async throws {
    var turn = await AgentTurn(
      request, userMessages: userMessages, owner: owner, name: name, agent: self, model: model,
      spent: spent)
    do {
      try await turn.run(to: &output)
    } catch var error as APIError {
      error.allowsClientRetry = !turn.hasUsedTools
      throw error
    }
  }
}
