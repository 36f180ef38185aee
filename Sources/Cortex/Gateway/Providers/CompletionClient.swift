import JSON
import LLMProtocols

/// Sends completion requests to LLM providers. Requests for `flex`, OpenAI's cheaper and less
/// reliable service tier, move to a fallback tier while the circuit breaker is open.
struct CompletionClient: Sendable {
  let providers: ProviderPool
  let breaker: CircuitBreaker
  let fallbackTier: String

  /// Returns once a provider has sent its response head.
  func send(_ request: GenerationRequest, context: RequestContext) async throws -> ProviderReply {
    let kind = CallKind(
      model: context.call.model ?? "", effort: request.reasoningEffort ?? "",
      isStreamed: request.isStreaming)
    let exchange = await makeExchange(
      for: request.root, tier: request.serviceTier, kind: kind, context: context)
    let reply = try await context.usage.withProbeLease { try await exchange.send(request) }
    context.usage.update { $0.serviceTier = reply.serviceTier }
    return reply
  }

  /// Decides a request's affinity and service tier.
  func makeExchange(
    for request: JSONNode, tier: String?, kind: CallKind, context: RequestContext
  ) async -> GenerationExchange {
    var call = await providers.call(for: request, context: context)
    let tier = await tierOverride(for: tier, kind: kind, usage: context.usage)
    // The breaker has to see every failure of a flex call, and its fallback is better than a retry.
    call.allowsRetries = context.usage.record?.flex == nil
    return GenerationExchange(call, tier: tier, providers: providers, context: context)
  }

  /// Returns the tier to use instead of the requested one, or `nil` to keep it.
  private func tierOverride(for tier: String?, kind: CallKind, usage: UsageTracker) async -> String?
  {
    usage.update { $0.serviceTier = tier }
    guard tier == "flex" else { return nil }
    guard case .admitted(let ticket) = await breaker.admit() else {
      usage.update { $0.serviceTier = fallbackTier }
      return fallbackTier
    }
    usage.update { $0.flex = (ticket, kind) }
    return nil
  }
}
