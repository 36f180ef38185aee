import Accounting
import AgentService
import LLMProtocols
import Providers

/// Serves a generation request with `Cortex-Mode: true`, by running an agent with tools.
struct AgentHandler: Sendable {
  let budget: BudgetMiddleware
  let providers: ProviderPool
  let agents: AgentFactory
  let defaultModel: String?

  func respond(to context: RequestContext, api: ModelAPI) async throws -> Response {
    let request = try await context.parseBody { bytes, limits throws(APIError) in
      try AgentRequest(parsing: bytes, as: api, defaultModel: defaultModel, limits: limits)
    }
    let chat = request.chat
    try await budget.admit(
      model: chat.model ?? defaultModel, body: chat.root, promptTokens: chat.estimatedPromptTokens,
      isAgent: true, context)
    context.usage?.recordRequestedTier(chat.serviceTier)
    ProviderResponder.report(
      ignoredFields: request.translation?.ignoredFields ?? [], context: context)
    let exchange = await GenerationExchange(
      context.call, body: chat.root, clientHeaders: context.providerHeaders, providers: providers)
    let run = await AgentRun(
      request, agents: agents, exchange: exchange, tracker: context.usage,
      owner: context.caller.budgetKey, bodyReservation: context.body.reservation)
    if chat.isStreaming { return Response(headers: Response.eventHeaders, body: .events(run)) }
    do {
      return .json(try await run.collect(), usage: run.usage)
    } catch {
      context.usage?.recordUsage(run.usage)
      context.usage?.recordFailure(error)
      throw error
    }
  }
}
