import LLMProtocols

/// The LLM token usage and outcome of one request, for budgets and metrics.
struct UsageRecord: Sendable {
  let endpoint: Endpoint
  /// The client's name for the model; empty if the request names none.
  let model: String
  let user: String
  /// An instant of `SystemTime`, like `firstToken`.
  let start: Duration
  /// The estimated size of the prompt.
  var promptTokens: Int
  /// `nil` if nothing was generated.
  var usage: UsageMeter.Reading?
  /// When the first part of the response was ready.
  var firstToken: Duration?
  /// Whether the provider failed to deliver a complete response.
  var providerFailed = false
  /// The service tier that was sent to the provider.
  var serviceTier: String?
  /// The upstream that serves the request; `nil` until one has responded.
  var provider: String?
}
