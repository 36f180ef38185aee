import HTTPClient
import LLMProtocols
import Providers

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
  /// The tier, speed and region that were sent to the provider.
  var variant = PriceVariant()
  /// The upstream that serves the request; `nil` until one has responded.
  var provider: String?

  /// Takes the usage from the end of the request, and decides whose fault a failure is.
  mutating func complete(with outcome: RequestOutcome) {
    usage = outcome.usage
    firstToken = outcome.firstToken
    switch outcome.failure {
    case let error as APIError where error.error != APIError.stopping.error:
      // A client's mistake is no failure of the provider.
      providerFailed = [401, 402, 429].contains(error.status) || error.status >= 500
    case let error as HTTPUpstreamError where [.cancelled, .shutDown].contains(error.kind):
      if error.mayHaveBeenProcessed { chargePrompt() }
    case let error as HTTPUpstreamError: providerFailed = error.kind != .sourceFailed
    // Any other error is the client's disconnect, or the gateway's own.
    case .some where provider != nil: chargePrompt()
    default: break
    }
  }

  /// The provider may have processed the prompt, so disconnecting early is not free.
  private mutating func chargePrompt() {
    usage = usage ?? .init(usage: TokenUsage(input: promptTokens), isEstimate: true)
  }
}
