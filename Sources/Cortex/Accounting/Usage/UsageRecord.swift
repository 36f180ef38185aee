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
  /// Whether the client left before the response had ended.
  var isAbandoned = false
  /// The tier, speed and region that were sent to the provider.
  var variant = PriceVariant()
  /// What was last sent to the provider for a stream.
  var plan: GenerationPlan?
  /// The upstream that serves the request; `nil` until one has responded.
  var provider: String?

  /// Takes the usage from the end of the request, and decides whose fault a failure is.
  mutating func complete(with outcome: RequestOutcome) {
    usage = outcome.usage
    firstToken = outcome.firstToken
    switch outcome.failure {
    case let error as APIError:
      // A client's mistake is no failure of the provider.
      providerFailed =
        ([401, 402, 429].contains(error.status) || error.status >= 500)
        && error.error != APIError.stopping.error
    case let error as HTTPUpstreamError where error.kind == .cancelled:
      if error.mayHaveBeenProcessed { abandon() }
    case let error as HTTPUpstreamError:
      providerFailed = error.kind != .sourceFailed && error.kind != .shutDown
    // Any other error is the client's disconnect, or the gateway's own.
    case .some where provider != nil: abandon()
    default: break
    }
  }

  /// The provider may have processed the prompt, so disconnecting early is not free.
  private mutating func abandon() {
    isAbandoned = true
    usage = usage ?? .init(usage: TokenUsage(input: promptTokens), isEstimate: true)
  }
}
