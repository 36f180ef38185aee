import Accounting
import AgentService
import LLMProtocols

/// Serves a generation request with `Cortex-Mode: true`, by running an agent with tools.
struct AgentHandler: Sendable {
  let admission: AdmissionControl
  let agents: AgentFactory
  let defaultModel: String?

  func respond(to context: RequestContext, api: ModelAPI) async throws -> Response {
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      try AgentRequest(parsing: bytes, as: api, defaultModel: defaultModel, limits: limits)
    }
    let admitted = try await admission.admit(request, context)
    ProviderResponder.report(
      ignoredFields: request.translation?.ignoredFields ?? [], context: context)
    let run = await admitted.agentRun(of: agents)
    if request.chat.isStreaming {
      return Response(headers: Response.eventHeaders, body: .events(run))
    }
    // The rounds before a failure have used tokens too.
    defer { context.outcome.usage = run.usage }
    return .json(try await run.collect(), usage: run.usage)
  }
}
