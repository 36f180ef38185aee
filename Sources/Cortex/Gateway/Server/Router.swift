import LLMProtocols
import NIOHTTP1
import WebSocket

/// Selects the handler for an authenticated request under `/v1/`.
struct Router: Sendable {
  let budget: BudgetMiddleware
  let chat: ChatHandler
  let responses: ResponsesHandler
  let messages: MessagesHandler
  let agent: AgentHandler
  let realtime: RealtimeHandler
  let passthrough: PassthroughHandler
  let models: ModelsHandler
  let resume: ResumeHandler

  func respond(to context: RequestContext) async throws -> Response {
    if let response = try await resume.respond(to: context) { return response }
    let call = context.call
    let wantsAgent = try AgentHandler.isRequested(context)
    switch (call.endpoint, call.method) {
    case (.chat, .POST) where wantsAgent: return try await run(agent, context)
    case (.chat, .POST): return try await run(chat, context)
    case (.responses, .POST): return try await run(responses, context)
    case (.messages, .POST) where call.path == "messages": return try await run(messages, context)
    case (.messages, .POST): return try await messages.countTokens(context)
    case (.chat, _), (.responses, _), (.messages, _):
      throw APIError.methodNotAllowed("/v1/\(call.path) takes POST, not \(call.method.rawValue).")
    case (.models, .GET) where context.usesAnthropicFormat:
      return try await models.respond(to: context)
    case (.realtime, _) where WebSocketOffer.isAsked(context.headers):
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
