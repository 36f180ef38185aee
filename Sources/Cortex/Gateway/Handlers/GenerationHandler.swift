import Accounting
import AgentService
import JSON
import LLMProtocols
import NIOCore
import Providers

/// Serves `POST /v1/chat/completions`, `/v1/responses`, `/v1/responses/compact` and `/v1/messages`
/// from any provider.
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
  let writer: ResponseWriter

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
    var request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: api, limits: limits)
    }
    request.isCompaction = context.endpoint == .other
    // A background response is fetched later, so its usage is not seen here.
    if request.isBackground {
      try budget.policy.checkUncounted(context.caller, param: "background")
    }
    // A stored prompt can name its own model.
    let hasStoredPrompt = api == .responses && request.root.member("prompt") != nil
    try await budget.admit(
      model: request.model ?? (hasStoredPrompt ? nil : defaultModel), body: request.root,
      promptTokens: request.estimatedPromptTokens, context)
    // With failover, the response waits for the first output, which can take minutes.
    if request.isStreaming, providers.hasSeveralRoutes { try writer.keepAlive(context) }
    context.usage?.recordRequestedTier(request.serviceTier)
    let exchange = await GenerationExchange(
      context.call, body: request.root, clientHeaders: context.providerHeaders, providers: providers
    )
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
}
