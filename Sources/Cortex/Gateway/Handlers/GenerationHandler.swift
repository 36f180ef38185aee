import JSON
import LLMProtocols

/// Serves `POST /v1/chat/completions`, `/v1/responses` and `/v1/messages` from any provider.
struct GenerationHandler: APIHandler {
  let api: ModelAPI
  let client: CompletionClient
  let responder: ProviderResponder
  let defaultModel: String?
  /// Whether to forward requests whose token usage the gateway cannot see.
  let allowsUncounted: Bool

  func parse(_ context: RequestContext) async throws -> (GenerationRequest, RequestCost) {
    try await context.parseBody { bytes, limits throws(APIError) in
      let request = try GenerationRequest(parsing: bytes, as: api, limits: limits)
      // A background response is fetched later, so its usage is not seen here.
      if request.isBackground, !allowsUncounted {
        throw UncountedOperation.error(param: "background")
      }
      // A stored prompt can name its own model.
      let hasStoredPrompt = api == .responses && request.root.member("prompt") != nil
      let model = request.model ?? (hasStoredPrompt ? nil : defaultModel)
      return (
        request,
        .generation(request.root, model: model, promptTokens: request.estimatedPromptTokens)
      )
    }
  }

  func execute(
    _ request: GenerationRequest, context: RequestContext
  ) async throws -> (reply: ProviderReply, includesUsage: Bool) {
    (try await client.send(request, context: context), request.includesUsage)
  }

  func makeResponse(
    from output: (reply: ProviderReply, includesUsage: Bool), context: RequestContext
  ) async throws -> Response {
    let reply = output.reply
    ProviderResponder.report(ignoredFields: reply.ignoredFields, context: context)
    if let translation = reply.translation {
      return try await responder.translated(reply, translation, context: context)
    }
    guard reply.isEventStream else { return try await responder.buffered(reply, context: context) }
    let model = reply.modelAlias
    // A concrete type in each case lets the compiler specialise the relay.
    switch api {
    case .chat:
      let forwarder = ChatEventForwarder(hidesUsage: !output.includesUsage, model: model)
      return responder.streamed(reply, forwarder, context: context)
    case .responses:
      let forwarder = ResponsesEventForwarder(model: model, repairs: reply.repairsResponsesEvents)
      return responder.streamed(reply, forwarder, context: context)
    case .messages:
      return responder.streamed(reply, MessagesEventForwarder(model: model), context: context)
    }
  }
}
