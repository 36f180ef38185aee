import JSON
import LLMProtocols

/// Serves OpenAI's Responses API, `POST /v1/responses`, by forwarding to an LLM provider.
struct ResponsesHandler: APIHandler {
  let client: CompletionClient
  let responder: ProviderResponder
  let defaultModel: String?
  let allowsUncounted: Bool

  func parse(_ context: RequestContext) async throws -> (ResponsesRequest, RequestCost) {
    try await context.parseBody { bytes, limits throws(APIError) in
      let request = try ResponsesRequest(parsing: bytes, limits: limits)
      // A background response is fetched later, so its usage is not seen here.
      if request.isBackground, !allowsUncounted {
        throw UncountedOperation.error(param: "background")
      }
      // A stored prompt can name its own model.
      let model = request.model ?? (request.root.member("prompt") == nil ? defaultModel : nil)
      return (request, .metered(model: model, promptTokens: request.estimatedPromptTokens))
    }
  }

  func execute(_ request: ResponsesRequest, context: RequestContext) async throws -> ProviderReply {
    try await client.send(
      context, tier: request.serviceTier, effort: request.reasoningEffort,
      isStreamed: request.isStreaming
    ) { model, tier throws(APIError) in try request.upstreamBody(model: model, serviceTier: tier) }
  }

  func makeResponse(from reply: ProviderReply, context: RequestContext) async throws -> Response {
    guard reply.isEventStream else { return try await responder.buffered(reply, context: context) }
    return responder.streamed(reply, ResponsesEventTranslator(), context: context)
  }
}
