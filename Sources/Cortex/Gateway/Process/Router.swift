import Accounting
import AgentService
import LLMProtocols
import NIOHTTP1
import Providers
import WebSocket

/// Selects the handler for an authenticated request under `/v1/`.
final class Router: Sendable {
  private let generation: GenerationHandler
  private let tokenCount: TokenCountHandler
  private let agent: AgentHandler
  private let realtime: RealtimeHandler
  private let passthrough: PassthroughHandler
  private let models: ModelsHandler
  private let resume: ResumeHandler
  private let spend: SpendReport

  init(
    _ options: GatewayOptions, providers: ProviderPool, budget: BudgetMiddleware,
    agents: AgentFactory
  ) {
    let model = options.provider.model
    let allowsUncounted = options.users.allowsUncounted
    let responder = ProviderResponder(
      reader: BufferedResponseReader(totalBytes: options.maximumBodyBytesInFlight))
    spend = budget.accountant.spendReport
    generation = GenerationHandler(
      budget: budget, providers: providers, responder: responder, agents: agents,
      defaultModel: model, allowsUncounted: allowsUncounted)
    tokenCount = TokenCountHandler(budget: budget, providers: providers)
    agent = AgentHandler(budget: budget, providers: providers, agents: agents, defaultModel: model)
    realtime = RealtimeHandler(budget: budget, providers: providers)
    passthrough = PassthroughHandler(
      budget: budget, providers: providers, responder: responder, allowsUncounted: allowsUncounted)
    models = ModelsHandler(providers: providers)
    resume = ResumeHandler(resumesByDefault: options.store.resumesByDefault)
  }

  func respond(to context: RequestContext) async throws -> Response {
    if let response = try await resume.respond(to: context) { return response }
    let path = context.call.path
    let api = ModelAPI.allCases.first { $0.path == path }
    if context.headers.first(name: "cortex-mode")?.lowercased() == "true" {
      // The client could otherwise mistake a plain response for one that an agent has researched.
      guard let api else {
        throw APIError.invalidRequest(
          "Cortex-Mode: true requires POST /v1/chat/completions, /v1/responses or /v1/messages.",
          code: "cortex_mode")
      }
      return try await agent.respond(to: context, api: api)
    }
    if let api { return try await generation.respond(to: context, api: api) }
    switch context.endpoint {
    case .messages: return try await tokenCount.respond(to: context)
    case .models where context.call.method == .GET: return try await models.respond(to: context)
    case .other where path == "spend":
      return .json(try await spend.body(for: context.caller, query: context.call.query))
    case .realtime where WebSocketUpgradeRequest.isRequested(context.headers):
      return try await realtime.respond(to: context)
    default: return try await passthrough.respond(to: context)
    }
  }
}
