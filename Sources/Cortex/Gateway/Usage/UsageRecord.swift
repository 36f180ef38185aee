import Core
import HTTPClient
import HTTPServer
import LLMProtocols

/// The LLM token usage and outcome of one request, for the rate limit, metrics and circuit breaker.
struct UsageRecord: Sendable {
  let endpoint: Endpoint
  /// The client's name for the model; empty if the request names none.
  let model: String
  let user: String
  /// An instant of `SystemTime`, like `firstToken`.
  let start: Duration
  /// Ends with the record, which for a resumable stream can be after the request.
  var span: GenAISpan?
  /// The estimated size of the prompt.
  var promptTokens: Int
  /// `nil` if nothing was generated.
  var usage: UsageMeter.Reading?
  /// When the first part of the response was ready.
  var firstToken: Duration?
  /// Whether the provider failed to deliver a complete response.
  var providerFailed = false
  /// Whether the client or the gateway gave up first, which says nothing about the provider.
  var isAbandoned = false
  /// Set if the circuit breaker let the request use `flex`, OpenAI's cheaper service tier.
  var flex: (ticket: CircuitBreaker.Ticket, kind: CallKind)?
  /// The service tier that was sent to the provider.
  var serviceTier: String?
  /// The upstream that serves the request; `nil` until one has responded.
  var provider: String?
  /// The upstreams of an agent's earlier rounds, each with the run's total usage at its end.
  private(set) var earlierProviders: [(provider: String?, usage: TokenUsage)] = []

  /// Records the upstream that serves an agent's next round.
  ///
  /// - Parameter usage: The total of the rounds so far.
  mutating func beginRound(at name: String, after usage: TokenUsage) {
    if let provider, provider != name { earlierProviders.append((provider, usage)) }
    provider = name
  }

  /// Client errors do not count as provider failures, or any client could open the breaker.
  mutating func recordStatus(_ status: Int) {
    providerFailed = status == 401 || status == 429 || status >= 500
  }

  /// Records the error that ended a response while it was being generated.
  mutating func recordFailure(_ error: APIError) {
    if error.error == APIError.stopping.error {
      isAbandoned = true
    } else {
      recordStatus(error.status)
    }
  }

  /// Records the error that the handler threw.
  mutating func recordThrown(_ error: any Error) {
    switch error {
    case let error as HTTPUpstreamError where ![.cancelled, .shutDown].contains(error.kind):
      providerFailed = error.kind != .sourceFailed
    case let error as HTTPUpstreamError:
      isAbandoned = true
      // The provider may have processed the prompt, so disconnecting early is not free.
      if usage == nil, error.mayHaveBeenProcessed {
        usage = UsageMeter.Reading(usage: TokenUsage(input: promptTokens), isEstimate: true)
      }
    case is CancellationError, HTTPServerError.closed: isAbandoned = true
    default: break
    }
  }

  /// The result to report to the circuit breaker.
  func outcome(as kind: CallKind) -> Circuit.Outcome {
    if isAbandoned { return .abandoned }
    if providerFailed { return .failure }
    return firstToken.map { .success(kind, latency: $0 - start) } ?? .abandoned
  }
}
