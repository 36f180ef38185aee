import Accounting
import AgentService
import LLMProtocols
import NIOHTTP1
import Providers

/// Selects the handler for an authenticated request under `/v1/`.
final class Router: Sendable {
  private let generation: GenerationHandler
  private let tokenCount: TokenCountHandler
  private let agent: AgentHandler
  private let realtime: RealtimeHandler
  private let passthrough: PassthroughHandler
  private let models: ModelsHandler
  private let resume: ResumeHandler
  private let accountant: Accountant
  private let policy: AccessPolicy

  init(
    _ options: GatewayOptions, providers: ProviderPool, budget: BudgetMiddleware,
    agents: AgentFactory, writer: ResponseWriter
  ) {
    let model = options.provider.model
    let responder = ProviderResponder(
      reader: BufferedResponseReader(totalBytes: options.maximumBodyBytesInFlight))
    accountant = budget.accountant
    policy = budget.policy
    generation = GenerationHandler(
      budget: budget, providers: providers, responder: responder, agents: agents,
      defaultModel: model, writer: writer)
    tokenCount = TokenCountHandler(budget: budget, providers: providers)
    agent = AgentHandler(budget: budget, providers: providers, agents: agents, defaultModel: model)
    realtime = RealtimeHandler(budget: budget, providers: providers)
    passthrough = PassthroughHandler(
      budget: budget, providers: providers, responder: responder)
    models = ModelsHandler(providers: providers)
    resume = ResumeHandler(resumesByDefault: options.store.resumesByDefault)
  }

  func respond(to context: RequestContext) async throws -> Response {
    if let operation = context.operation { try policy.check(operation, context) }
    try await accountant.countRequest(of: context.caller)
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
    case .models: return try await models.respond(to: context)
    case .other where path == "responses/compact":
      return try await generation.respond(to: context, api: .responses)
    case .other where path == "spend":
      return .json(
        try await accountant.spendReport.body(for: context.caller, query: context.call.query))
    case .realtime: return try await realtime.respond(to: context)
    default: return try await passthrough.respond(to: context)
    }
  }
}
