import Agent
import JSON
import LLMProtocols
import NIOHTTP1

/// Serves `POST /v1/chat/completions` with `Cortex-Mode: true`, by running an agent with tools.
struct AgentHandler: APIHandler {
  let agents: AgentFactory
  let client: CompletionClient
  let streamer: EventStreamer
  let defaultModel: String?

  /// Whether the request asks for an agent.
  ///
  /// - Throws: Status 400 on any other endpoint. Ignoring the header would let the client mistake
  ///   a plain model response for one that an agent has researched.
  static func isRequested(_ context: RequestContext) throws(APIError) -> Bool {
    guard context.headers.first(name: "cortex-mode")?.lowercased() == "true" else { return false }
    guard context.endpoint == .chat else {
      throw .invalidRequest(
        "Cortex-Mode: true is for POST /v1/chat/completions only.", code: "cortex_mode")
    }
    return true
  }

  func parse(_ context: RequestContext) async throws -> (ChatCompletionRequest, RequestCost) {
    let (request, cost) = try await context.parseChatRequest(defaultModel: defaultModel)
    guard request.choiceCount == 1 else {
      throw APIError.invalidRequest("n must be 1 with Cortex-Mode: true.", param: "n")
    }
    // Calls of legacy functions and custom tools have other formats, which the agent would drop.
    guard request.root.nonNullMember("functions") == nil else {
      throw APIError.invalidRequest(
        "functions cannot be used with Cortex-Mode: true: use tools.", param: "functions")
    }
    let tools = request.tools?.elements ?? []
    guard !tools.contains(where: { $0.member("type")?.string == "custom" }) else {
      throw APIError.invalidRequest(
        "tools must be of type function with Cortex-Mode: true.", param: "tools")
    }
    return (request, cost)
  }

  func execute(_ request: ChatCompletionRequest, context: RequestContext) async throws -> Response {
    let kind = CallKind(
      model: context.call.model ?? "", effort: request.reasoningEffort ?? "",
      isStreamed: request.isStreaming, runsTools: true)
    let (tokens, tracker) = (TokenCounter(), context.usage)
    let model = ProviderModel(
      providers: client.providers, call: context.call,
      headers: client.providers.headers(forwarding: context.headers),
      tier: await client.tierOverride(for: request.serviceTier, kind: kind, usage: context.usage),
      onRound: { name in tracker.update { $0.beginRound(at: name, after: tokens.reading.usage) } })
    var (agent, browser) = await agents.makeAgent()
    agent.limits.tokenBudget = min(agent.limits.tokenBudget, context.availableTokens ?? .max)
    let run = AgentRun(
      agent: agent, browser: browser, request: request, bodyReservation: context.body.reservation,
      owner: context.caller.budgetKey, model: model, tokens: tokens)
    if request.isStreaming { return streamer.response(from: run, context: context) }
    do {
      let completion = try await context.usage.withProbeLease { try await run.collect() }
      return .json(completion, usage: run.usage)
    } catch {
      context.usage.update { record in
        record.usage = run.usage
        if let error = error as? APIError { record.recordFailure(error) }
      }
      throw error
    }
  }
}
