import Accounting
import AgentService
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
  let agent: AgentHandler

  func respond(to context: RequestContext, api: ModelAPI) async throws -> EventualResponse {
    let answer: Answer
    // The parsed request ends with this scope, because reading the response can take minutes.
    do {
      let request = try await parse(context, api: api)
      if context.wantsAgent { return .ready(try await agent.respond(to: request, context)) }
      let admitted = try await admission.admit(request, context)
      // With failover, the response waits for the first output, which can take minutes too.
      if admitted.request.isStreaming, providers.hasSeveralRoutes {
        // The closure keeps the request, so it must also keep its share of the byte budget.
        return .pendingStream { [reservation = context.body.reservation] in
          defer { withExtendedLifetime(reservation) {} }
          return try await response(for: send(admitted, context), context)
        }
      }
      answer = try await send(admitted, context)
    }
    return .ready(try await response(for: answer, context))
  }

  private func parse(_ context: RequestContext, api: ModelAPI) async throws -> GenerationRequest {
    var request = try await context.parseBody { bytes, limits throws(APIError) in
      try GenerationRequest(parsing: bytes, as: api, limits: limits)
    }
    request.isCompaction = context.endpoint == .other
    context.wantsAgent =
      !request.isCompaction
      && (context.hasAgentHeader || AgentKind.named(request.model) != nil)
    return request
  }

  private func send(_ admitted: AdmittedRequest<GenerationRequest>, _ context: RequestContext)
    async throws -> Answer
  {
    let request = admitted.request
    do {
      return .reply(try await admitted.generate(), includesUsage: request.includesUsage)
    } catch let refusal as APIError {
      guard let search = ServerSearch(request, refusedWith: refusal) else { throw refusal }
      let body: [UInt8]
      do {
        body = try await search.run(
          with: agent.agents, for: context.caller, logger: context.toolLogger)
      } catch {
        // No provider has failed, so the metrics must not count the search's error.
        context.outcome.recordFailure(refusal)
        throw error
      }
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
