import AgentService
import JSON
import LLMProtocols
import NIOCore
import Providers

/// Serves `POST /v1/chat/completions`, `/v1/responses`, `/v1/responses/compact` and `/v1/messages`
/// from any provider.
struct GenerationHandler: Sendable {
  private enum Answer {
    case reply(ProviderReply, includesUsage: Bool)
    /// The request asked for a web search that no provider can run, so the gateway ran it.
    case searched(Response)
  }

  let admission: AdmissionControl
  let providers: ProviderSet
  let responder: ProviderResponder
  let agents: AgentFactory
  let defaultModel: String?

  func respond(to context: RequestContext, api: ModelAPI) async throws -> EventualResponse {
    let answer: Answer
    // The parsed request ends with this scope, because reading the response can take minutes.
    do {
      let request = try await parse(context, api: api)
      let admitted = try await admit(request, context)
      // With failover, the response waits for the first output, which can take minutes too.
      if request.isStreaming, providers.hasSeveralRoutes {
        return .pendingStream {
          try await response(for: send(request, admitted, context), context)
        }
      }
      answer = try await send(request, admitted, context)
    }
    return .ready(try await response(for: answer, context))
  }

  private func parse(_ context: RequestContext, api: ModelAPI) async throws -> GenerationRequest {
    var request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: api, limits: limits)
    }
    request.isCompaction = context.endpoint == .other
    return request
  }

  private func admit(_ request: GenerationRequest, _ context: RequestContext) async throws
    -> AdmittedRequest
  {
    // A background response is fetched later, so its usage is not seen here.
    if request.isBackground {
      try admission.policy.checkUncounted(context.caller, param: "background")
    }
    // A stored prompt can name its own model.
    let hasStoredPrompt = request.api == .responses && request.root.member("prompt") != nil
    return try await admission.admit(
      context, model: request.model ?? (hasStoredPrompt ? nil : defaultModel), body: request.root,
      promptTokens: request.estimatedPromptTokens, serviceTier: request.serviceTier)
  }

  private func send(
    _ request: GenerationRequest, _ admitted: AdmittedRequest, _ context: RequestContext
  ) async throws -> Answer {
    do {
      return .reply(try await admitted.generate(request), includesUsage: request.includesUsage)
    } catch let error as APIError {
      guard let search = ServerSearch(request, refusedWith: error) else { throw error }
      let body = try await search.run(with: agents, logger: context.logger)
      let type = request.isStreaming ? ServerSentEventEncoder.contentType : "application/json"
      // Recording a usage would give any made-up model name a label in the metrics.
      return .searched(
        Response(headers: [("content-type", type)], body: .bytes(ByteBuffer(bytes: body))))
    }
  }

  private func response(for answer: Answer, _ context: RequestContext) async throws -> Response {
    switch answer {
    case .searched(let response): return response
    case .reply(let reply, let includesUsage):
      ProviderResponder.report(ignoredFields: reply.ignoredFields, context: context)
      if reply.isEventStream, reply.translation?.isStreaming != false {
        return responder.streamed(reply, includesUsage: includesUsage, context: context)
      }
      return try await responder.buffered(reply, context: context)
    }
  }
}
