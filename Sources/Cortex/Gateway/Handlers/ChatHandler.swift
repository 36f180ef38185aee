import LLMProtocols

/// Serves OpenAI's `POST /v1/chat/completions` by forwarding to an LLM provider.
struct ChatHandler: APIHandler {
  let client: CompletionClient
  let responder: ProviderResponder
  let defaultModel: String?

  func parse(_ context: RequestContext) async throws -> (ChatCompletionRequest, RequestCost) {
    try await context.parseChatRequest(defaultModel: defaultModel)
  }

  func execute(
    _ request: ChatCompletionRequest, context: RequestContext
  ) async throws -> (reply: ProviderReply, includesUsage: Bool) {
    let reply = try await client.send(
      context, tier: request.serviceTier, effort: request.reasoningEffort,
      isStreamed: request.isStreaming
    ) { model, tier throws(APIError) in
      try request.upstreamBody(.init(model: model, serviceTier: tier))
    }
    return (reply, request.includesUsage)
  }

  func makeResponse(
    from output: (reply: ProviderReply, includesUsage: Bool), context: RequestContext
  ) async throws -> Response {
    let reply = output.reply
    guard reply.isEventStream else { return try await responder.buffered(reply, context: context) }
    let translator = ChatEventTranslator(hidesUsage: !output.includesUsage, model: reply.modelAlias)
    return responder.streamed(reply, translator, context: context)
  }
}

extension RequestContext {
  func parseChatRequest(defaultModel: String?) async throws -> (ChatCompletionRequest, RequestCost)
  {
    try await parseBody { bytes, limits throws(APIError) in
      let request = try ChatCompletionRequest(parsing: bytes, limits: limits)
      let model = request.model ?? defaultModel
      return (request, .metered(model: model, promptTokens: request.estimatedPromptTokens))
    }
  }
}
