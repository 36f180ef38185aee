package import JSON
import LLMProtocols

/// What must be checked before a request is served.
package enum RequestCost {
  /// Nothing: the request has no body that could name a model.
  case unchecked
  /// Only access to the model: the request uses no tokens.
  case free(model: String?)
  /// Access to the model, and the budgets for an estimated prompt size and the output tokens
  /// that the request may generate.
  case metered(model: String?, promptTokens: Int, outputTokens: Int = defaultOutputTokens)

  /// The output to expect of a request that sets no limit.
  package static let defaultOutputTokens = 4096

  /// The cost of a Chat Completions, Responses or Messages request.
  package static func generation(_ root: JSONNode, model: String?, promptTokens: Int) -> RequestCost
  {
    let limits = ["max_tokens", "max_completion_tokens", "max_output_tokens"]
      .compactMap { root.member($0)?.integer }.filter { $0 > 0 }
    let choices = min(max(root.member("n")?.integer ?? 1, 1), 1024)
    return .metered(
      model: model, promptTokens: promptTokens,
      outputTokens: choices * Tokens.clamped(limits.max() ?? defaultOutputTokens))
  }
}
