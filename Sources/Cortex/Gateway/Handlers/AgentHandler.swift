import Accounting
import AgentService
import LLMProtocols
import Providers

/// Serves a generation request for a model named as an ``AgentKind`` says, or with `Cortex-Mode: true`, by running
/// an agent with tools.
struct AgentHandler: Sendable {
  let admission: AdmissionControl
  let agents: AgentFactory
  let defaultModel: String?

  func respond(to original: GenerationRequest, _ context: RequestContext) async throws -> Response {
    let limits = context.requestLimits
    let request = try await CPUOffload.run(byteCount: context.body.count) { () throws(APIError) in
      try AgentRequest(original, defaultModel: defaultModel, limits: limits)
    }
    if let refusal = agents.refusal(
      of: request.chat.model ?? defaultModel, as: request.kind, for: context.caller)
    {
      throw refusal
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
