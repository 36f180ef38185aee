import Accounting
import AgentService
import JSON
import LLMProtocols
import NIOCore
import Providers

/// Serves `POST /v1/chat/completions`, `/v1/responses` and `/v1/messages` from any provider.
struct GenerationHandler: Sendable {
  private enum Outcome {
    case reply(ProviderReply, includesUsage: Bool)
    /// The request asked for a web search that no provider can run, so the gateway ran it.
    case searched(Response)
  }

  let budget: BudgetMiddleware
  let providers: ProviderPool
  let responder: ProviderResponder
  let agents: AgentFactory
  let defaultModel: String?
  /// Whether to forward requests whose token usage the gateway cannot see.
  let allowsUncounted: Bool

  func respond(to context: RequestContext, api: ModelAPI) async throws -> Response {
    switch try await send(context, api: api) {
    case .searched(let response): return response
    case .reply(let reply, let includesUsage):
      context.didReceive(reply)
      ProviderResponder.report(ignoredFields: reply.ignoredFields, context: context)
      if reply.isEventStream, reply.translation?.isStreaming != false {
        return responder.streamed(reply, includesUsage: includesUsage, context: context)
      }
      return try await responder.buffered(reply, context: context)
    }
  }

  /// The parsed request ends with this function, because its response can take minutes.
  private func send(_ context: RequestContext, api: ModelAPI) async throws -> Outcome {
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: api, limits: limits)
    }
    try await budget.admit(cost(of: request), context)
    context.usage?.recordRequestedTier(request.serviceTier)
    let exchange = await GenerationExchange(
      context.call, body: request.root, clientHeaders: context.headers,
      account: context.caller.account, providers: providers)
    do {
      return .reply(try await exchange.send(request), includesUsage: request.includesUsage)
    } catch let error as APIError {
      guard let search = ServerSearch(request, refusedWith: error) else { throw error }
      let body = try await search.run(with: agents, logger: context.logger)
      let type = request.isStreaming ? ServerSentEventEncoder.contentType : "application/json"
      // Recording a usage would give any made-up model name a label in the metrics.
      return .searched(
        Response(headers: [("content-type", type)], body: .bytes(ByteBuffer(bytes: body))))
    }
  }

  private func cost(of request: GenerationRequest) throws(APIError) -> RequestCost {
    // A background response is fetched later, so its usage is not seen here.
    if request.isBackground, !allowsUncounted {
      throw UncountedOperation.error(param: "background")
    }
    // A stored prompt can name its own model.
    let hasStoredPrompt = request.api == .responses && request.root.member("prompt") != nil
    let model = request.model ?? (hasStoredPrompt ? nil : defaultModel)
    return .generation(request.root, model: model, promptTokens: request.estimatedPromptTokens)
  }
}
