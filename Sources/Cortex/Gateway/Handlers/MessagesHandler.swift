import HTTPClient
import LLMProtocols
import NIOCore
import NIOHTTP1

/// Serves Anthropic's `POST /v1/messages` by translating to and from chat completions.
struct MessagesHandler: APIHandler {
  typealias ResponseContext = MessagesResponse.Context

  let providers: ProviderPool
  let responder: ProviderResponder

  func parse(
    _ context: RequestContext
  ) async throws -> ((MessagesRequest, ResponseContext), RequestCost) {
    let id = "msg_" + context.id.replacing("req_", with: "")
    return try await context.parseBody { bytes, limits throws(APIError) in
      let request = try MessagesRequest(parsing: bytes, limits: limits)
      let responseContext = request.responseContext(id: id)
      let tokens = responseContext.estimatedPromptTokens
      return ((request, responseContext), .metered(model: request.model, promptTokens: tokens))
    }
  }

  func execute(
    _ parsed: (MessagesRequest, ResponseContext), context: RequestContext
  ) async throws -> (ProviderReply, ResponseContext) {
    let (request, responseContext) = parsed
    let call = ProviderCall(
      method: .POST, endpoint: .messages, path: "chat/completions", model: request.model)
    let reply = try await providers.sendJSON(
      call, headers: providers.headers(forwarding: context.headers), byteCount: context.body.count
    ) { model throws(APIError) in try request.chatCompletionsBody(model: model) }
    return (reply, responseContext)
  }

  func makeResponse(
    from output: (ProviderReply, ResponseContext), context: RequestContext
  ) async throws -> Response {
    let (reply, responseContext) = output
    if reply.isEventStream {
      return responder.streamed(reply, MessagesEventTranslator(responseContext), context: context)
    }
    return try await responder.buffered(reply, context: context) { body throws(APIError) in
      guard let completion = try? ChatCompletion(parsing: Array(body.readableBytesView)) else {
        throw APIError.badGateway("The provider's response is not a chat completion.")
      }
      let usage =
        completion.usage.map { UsageMeter.Reading(usage: $0, isEstimate: false) }
        ?? UsageEstimator.estimate(
          .messages, path: "", promptTokens: responseContext.estimatedPromptTokens,
          response: completion.root)
      return .json(
        try MessagesResponse(completion, for: responseContext).encoded,
        status: reply.response.status,
        usage: usage)
    }
  }

  /// Serves `POST /v1/messages/count_tokens` with a local estimate.
  func countTokens(_ context: RequestContext) async throws -> Response {
    let count = try await context.parseBody { bytes, limits throws(APIError) in
      try MessagesRequest.countTokens(bytes, limits: limits)
    }
    return .json(count)
  }
}
