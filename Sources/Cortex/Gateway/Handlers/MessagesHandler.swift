import LLMProtocols
import NIOCore
import NIOHTTP1

/// Serves Anthropic's `POST /v1/messages` by translating to and from chat completions.
struct MessagesHandler: APIHandler {
  typealias Expectations = MessagesResponse.Context

  let providers: ProviderPool
  let responder: ProviderResponder

  func parse(
    _ context: RequestContext
  ) async throws -> ((MessagesRequest, Expectations), RequestCost) {
    let id = "msg_" + context.id.replacing("req_", with: "")
    return try await context.parseBody { bytes, limits throws(APIError) in
      let request = try MessagesRequest(parsing: bytes, limits: limits)
      let expectations = request.responseContext(id: id)
      let tokens = expectations.estimatedPromptTokens
      return ((request, expectations), .metered(model: request.model, promptTokens: tokens))
    }
  }

  func execute(
    _ parsed: (MessagesRequest, Expectations), context: RequestContext
  ) async throws -> (ProviderReply, Expectations) {
    let (request, expectations) = parsed
    let call = ProviderCall(
      method: .POST, endpoint: .messages, path: "chat/completions", model: request.model)
    let reply = try await providers.sendJSON(
      call, headers: providers.headers(forwarding: context.headers), byteCount: context.body.count
    ) { model throws(APIError) in try request.chatCompletionsBody(model: model) }
    return (reply, expectations)
  }

  func makeResponse(
    from output: (ProviderReply, Expectations), context: RequestContext
  ) async throws -> Response {
    let (reply, expectations) = output
    if reply.isEventStream {
      return responder.streamed(reply, MessagesEventTranslator(expectations), context: context)
    }
    return try await responder.buffered(reply, context: context) { body throws(APIError) in
      guard let completion = try? ChatCompletion(parsing: Array(body.readableBytesView)) else {
        throw APIError.badGateway("The provider's response is not a chat completion.")
      }
      let usage =
        completion.usage.map { UsageMeter.Reading(usage: $0, isEstimate: false) }
        ?? UsageEstimator.estimate(
          .messages, path: "", promptTokens: expectations.estimatedPromptTokens,
          response: completion.root)
      return .json(try MessagesResponse(completion, for: expectations).encoded, usage: usage)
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
