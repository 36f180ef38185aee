/// What one answer of an agent may cost.
package struct AgentLimits: Sendable {
  /// Calls of the model; in the last one it has no tools.
  package var rounds = 10
  /// From the question to the last round; tools that run then are ended.
  package var time = Duration.seconds(600)
  /// All rounds together, prompts included. The round that passes it is the last with tools.
  package var tokens = 500_000
  /// How many tools a model is told of, the client's included. OpenAI takes no more.
  package var tools = 128
  /// How many tools run at one time.
  package var maximumParallelCalls = 8
  /// The most calls of one round; further ones are refused, and the model is told.
  package var maximumCallsPerRound = 32
  package var toolTimeout = Duration.seconds(120)
  /// Of one result, in bytes of text.
  package var maximumResultBytes = 48 << 10
  /// Of one result; pictures of earlier rounds than the last few are forgotten.
  package var images = 4
  /// What the model can read at once, in tokens. Longer conversations are summarised.
  package var contextTokens = 120_000
  /// How long results of tools that allow it are used again.
  package var cacheTime = Duration.seconds(600)
  /// How long a client may take for the calls of its own tools.
  package var suspendedTurnTTL = Duration.seconds(3600)

  package init() {}
}
