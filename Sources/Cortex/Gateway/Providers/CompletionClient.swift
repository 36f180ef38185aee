import LLMProtocols

/// Sends completion requests to LLM providers. Requests for `flex`, OpenAI's cheaper and less
/// reliable service tier, move to a fallback tier while the circuit breaker is open.
struct CompletionClient: Sendable {
  let providers: ProviderPool
  let breaker: CircuitBreaker
  let fallbackTier: String

  /// - Parameter body: Encodes the request, given the provider's name for the model and the tier
  ///   that replaces the client's, if any.
  func send(
    _ context: RequestContext, tier: String?, effort: String?, isStreamed: Bool,
    body: (_ model: String?, _ tier: String?) throws(APIError) -> [UInt8]
  ) async throws -> ProviderReply {
    var call = context.call
    let kind = CallKind(model: call.model ?? "", effort: effort ?? "", isStreamed: isStreamed)
    let override = await tierOverride(for: tier, kind: kind, usage: context.usage)
    // The breaker has to see every failure of a flex call, and its fallback is better than a retry.
    call.allowsRetries = context.usage.record?.flex == nil
    let headers = providers.headers(forwarding: context.headers)
    return try await context.usage.withProbeLease {
      try await providers.sendJSON(call, headers: headers, byteCount: context.body.count) {
        model throws(APIError) in try body(model, override)
      }
    }
  }

  /// Returns the tier to use instead of the requested one, or `nil` to keep it.
  func tierOverride(for tier: String?, kind: CallKind, usage: UsageTracker) async -> String? {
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
