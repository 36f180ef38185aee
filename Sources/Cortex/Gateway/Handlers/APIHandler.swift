import JSON
import LLMProtocols

/// Serves one of the gateway's APIs whose requests count against the user's LLM token budget.
///
/// A request takes three steps. `BudgetMiddleware` runs between the first two. The parsed request
/// and its body are freed before the third, because a response can take minutes.
protocol APIHandler: Sendable {
  associatedtype Request
  associatedtype Output

  /// Reads and validates the request.
  func parse(_ context: RequestContext) async throws -> (Request, RequestCost)

  /// Performs a request that is within budget, usually until a provider sends its response head.
  func execute(_ request: Request, context: RequestContext) async throws -> Output

  /// Builds the client's response from the result of `execute`.
  func makeResponse(from output: Output, context: RequestContext) async throws -> Response
}

extension APIHandler where Output == Response {
  func makeResponse(from output: Response, context: RequestContext) -> Response { output }
}

/// What `BudgetMiddleware` has to check for a request.
enum RequestCost {
  /// Nothing: the request has no body that could name a model.
  case unchecked
  /// Only access to the model: the request uses no tokens.
  case free(model: String?)
  /// Access to the model, and the budgets for an estimated prompt size and the output tokens
  /// that the request may generate.
  case metered(model: String?, promptTokens: Int, outputTokens: Int = defaultOutputTokens)

  /// The output to expect of a request that sets no limit.
  static let defaultOutputTokens = 4096

  /// The cost of a Chat Completions, Responses or Messages request.
  static func generation(_ root: JSONNode, model: String?, promptTokens: Int) -> RequestCost {
    let limits = ["max_tokens", "max_completion_tokens", "max_output_tokens"]
      .compactMap { root.member($0)?.integer }.filter { $0 > 0 }
    let choices = min(max(root.member("n")?.integer ?? 1, 1), 1024)
    return .metered(
      model: model, promptTokens: promptTokens,
      outputTokens: choices * Tokens.clamped(limits.max() ?? defaultOutputTokens))
  }
}
