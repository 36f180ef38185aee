import Accounting
import AgentService
import LLMProtocols
import Providers

/// Selects the handler for an authenticated request under `/v1/`.
final class Router: Sendable {
  private let generation: GenerationHandler
  private let tokenCount: TokenCountHandler
  private let realtime: RealtimeHandler
  private let passthrough: PassthroughHandler
  private let models: ModelsHandler
  private let personalKeys: PersonalKeysHandler
  private let admission: AdmissionControl
  private let spend: SpendReport

  init(
    _ options: GatewayOptions, admission: AdmissionControl, accountant: Accountant,
    providers: ProviderSet, agents: AgentFactory
  ) {
    let responder = ProviderResponder(
      reader: BufferedResponseReader(totalBytes: options.maximumBodyBytesInFlight))
    self.admission = admission
    personalKeys = PersonalKeysHandler(accountant: accountant)
    spend = accountant.spendReport
    let agent = AgentHandler(
      admission: admission, agents: agents, defaultModel: options.provider.model)
    generation = GenerationHandler(
      admission: admission, providers: providers, responder: responder, agent: agent)
    tokenCount = TokenCountHandler(admission: admission)
    realtime = RealtimeHandler(admission: admission, users: accountant.users)
    passthrough = PassthroughHandler(
      admission: admission, providers: providers, responder: responder)
    models = ModelsHandler(
      admission: admission, providers: providers, agents: agents, users: accountant.users)
  }

  func respond(to context: RequestContext) async throws -> EventualResponse {
    try await admission.checkHead(context)
    let path = context.call.path
    let api = ModelAPI.allCases.first { $0.path == path }
    // Front ends send the header on every path. Only here could the client mistake a plain response
    // for one that an agent has researched.
    if context.hasAgentHeader, path == "completions" || context.endpoint == .realtime {
      throw APIError.invalidRequest(
        "Cortex-Mode: true requires POST /v1/chat/completions, /v1/responses or /v1/messages.",
        code: "cortex_mode")
    }
    if let api { return try await generation.respond(to: context, api: api) }
    switch context.endpoint {
    case .messages: return .ready(try await tokenCount.respond(to: context))
    case .models: return .ready(try await models.respond(to: context))
    case .other where path == "responses/compact":
      return try await generation.respond(to: context, api: .responses)
    case .other where path == "spend":
      return .ready(.json(try await spend.body(for: context.caller, query: context.call.query)))
    case .other where path == "keys" || path.hasPrefix("keys/"):
      return .ready(try await personalKeys.respond(to: context))
    case .realtime: return .ready(try await realtime.respond(to: context))
    default: return .ready(try await passthrough.respond(to: context))
    }
  }
}
