import LLMProtocols
import NIOHTTP1
import WebSocket

/// Selects the handler for an authenticated request under `/v1/`.
final class Router: Sendable {
  private let budget: BudgetMiddleware
  private let chat: GenerationHandler
  private let responses: GenerationHandler
  private let messages: SearchFallbackHandler
  private let tokenCount: TokenCountHandler
  private let agent: AgentHandler
  private let realtime: RealtimeHandler
  private let passthrough: PassthroughHandler
  private let models: ModelsHandler
  private let resume: ResumeHandler
  private let spend: SpendHandler

  init(
    _ options: GatewayOptions, providers: ProviderPool, limiter: TokenLimiter,
    spend: SpendHandler,
    breaker: CircuitBreaker, streamer: EventStreamer, agents: AgentFactory, metrics: GatewayMetrics
  ) {
    let model = options.provider.model
    let allowsUncounted = options.users.allowsUncounted
    let client = CompletionClient(
      providers: providers, breaker: breaker, fallbackTier: options.breaker.fallbackTier)
    let responder = ProviderResponder(
      reader: BufferedResponseReader(totalBytes: options.maximumBodyBytesInFlight),
      streamer: streamer)
    budget = BudgetMiddleware(limiter: limiter, spend: spend.limiter)
    self.spend = spend
    func generation(_ api: ModelAPI) -> GenerationHandler {
      GenerationHandler(
        api: api, client: client, responder: responder, defaultModel: model,
        allowsUncounted: allowsUncounted)
    }
    (chat, responses) = (generation(.chat), generation(.responses))
    messages = SearchFallbackHandler(generation: generation(.messages), tool: agents.search)
    tokenCount = TokenCountHandler(providers: providers)
    agent = AgentHandler(agents: agents, client: client, streamer: streamer, defaultModel: model)
    realtime = RealtimeHandler(providers: providers, metrics: metrics)
    passthrough = PassthroughHandler(
      providers: providers, responder: responder, allowsUncounted: allowsUncounted)
    models = ModelsHandler(providers: providers)
    resume = ResumeHandler(streamer: streamer)
  }

  func respond(to context: RequestContext) async throws -> Response {
    if let response = try await resume.respond(to: context) { return response }
    let call = context.call
    let wantsAgent = try AgentHandler.isRequested(context)
    switch (call.endpoint, call.method) {
    case (_, .POST) where wantsAgent: return try await run(agent, context)
    case (.chat, .POST): return try await run(chat, context)
    case (.responses, .POST): return try await run(responses, context)
    case (.messages, .POST) where call.path == "messages": return try await run(messages, context)
    case (.messages, .POST): return try await run(tokenCount, context)
    case (.chat, _), (.responses, _), (.messages, _):
      throw APIError.methodNotAllowed("/v1/\(call.path) takes POST, not \(call.method.rawValue).")
    case (.models, .GET): return try await models.respond(to: context)
    case (.other, _) where call.path == "spend": return try await spend.respond(to: context)
    case (.realtime, _) where WebSocketUpgradeRequest.isRequested(context.headers):
      return try await run(realtime, context)
    default: return try await run(passthrough, context)
    }
  }

  private func run(_ handler: some APIHandler, _ context: RequestContext) async throws -> Response {
    let output = try await budget.handle(context, next: handler)
    context.body.release()
    return try await handler.makeResponse(from: output, context: context)
  }
}

extension APIError {
  static func methodNotAllowed(_ message: String) -> Self {
    Self(
      status: 405, ErrorObject(message, type: "invalid_request_error", code: "method_not_allowed"))
  }
}
