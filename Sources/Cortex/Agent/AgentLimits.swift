/// The limits of one agent response. A round is one model call plus the tool calls that it
/// requests.
package struct AgentLimits: Sendable {
  package static let minimumContextTokens = 2000

  /// The number of model calls. The last one may not call the server's tools.
  package var maximumRounds = 10
  /// The time from the request until the last round starts. Tools still running are cancelled.
  package var timeout = Duration.seconds(600)
  /// The tokens of all rounds, including prompts. The round that exceeds it is the last with tools.
  package var tokenBudget = 500_000
  /// The number of tools offered to the model, including the client's. This is OpenAI's limit.
  package var maximumTools = 128
  package var maximumParallelCalls = 8
  /// Further calls in a round are rejected with a message to the model.
  package var maximumCallsPerRound = 32
  package var toolTimeout = Duration.seconds(120)
  /// The size limit of a result's text.
  package var maximumResultBytes = 48 << 10
  /// The number of images passed to the model per round.
  package var maximumImages = 4
  /// The model's context window. Longer conversations are summarized.
  package var contextTokens = 120_000
  /// How long cacheable tool results are reused.
  package var cacheTTL = Duration.seconds(600)
  /// How long a client may take to return the results of its own tools, or to ask a follow-up question.
  package var suspendedTurnTTL = Duration.seconds(3600)

  package init() {}
}
