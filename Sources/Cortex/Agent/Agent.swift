package import LLMProtocols
package import Logging

/// Answers with tools: a model is asked, what it calls is done, and it is asked again with the results,
/// until it calls nothing more.
package struct Agent: Sendable {
  package var tools: ToolBox
  /// The operator's own instructions, beside those that are built in.
  package var instructions: String
  package var limits: AgentLimits
  /// For results that are used again, and for turns that wait for a client's tools. Without one, tools run
  /// each time, and the model forgets what it did before the client's tools were asked.
  package var store: (any AgentStore)?
  package var logger: Logger
  package var report: @Sendable (ToolReport) -> Void

  package init(
    tools: ToolBox, instructions: String = "", limits: AgentLimits = AgentLimits(),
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

  /// Answers a request; returns when the audience has all of it.
  ///
  /// - Parameters:
  ///   - owner: who asks: what is kept for the rest of a turn is for nobody else.
  ///   - name: what the client calls the model.
  ///   - spent: counts what all rounds cost, also when this throws.
  /// - Throws: `APIError` if the model fails; what the audience throws; `CancellationError`.
  package func answer(
    _ request: ChatCompletionRequest, of owner: String, by model: some AgentModel,
    called name: String,
    to output: inout some AgentAudience, spent: SpentTokens
  ) async throws {
    var turn = await AgentTurn(
      request, owner: owner, name: name, agent: self, model: model, spent: spent)
    do {
      try await turn.run(to: &output)
    } catch var error as APIError {
      error.mayBeRepeated = !turn.hasUsedTools
      throw error
    }
  }
}
