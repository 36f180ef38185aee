import LLMProtocols

/// Charges the LLM tokens that a request uses to its user's budget, however the request ends.
///
/// This layer also sends the handler's response, because the charge must come first: a client that
/// has received a complete response finds it counted on its next request.
struct UsageMiddleware: Middleware {
  let limiter: TokenLimiter
  let spend: SpendLimiter
  let breaker: CircuitBreaker
  let metrics: GatewayMetrics

  func makeTracker() -> UsageTracker {
    UsageTracker(limiter: limiter, spend: spend, breaker: breaker, metrics: metrics)
  }

  func handle(
    _ context: RequestContext, next: (RequestContext) async throws -> Response
  ) async throws {
    let tracker = context.usage
    func recordProvider() { tracker.update { $0.provider = $0.provider ?? context.log.provider } }
    do {
      let response = try await next(context)
      recordProvider()
      await tracker.willSend(response)
      try await context.writer.send(response)
    } catch {
      recordProvider()
      await tracker.requestEnded(throwing: error)
      throw error
    }
    await tracker.requestEnded(throwing: nil)
  }
}
