import Agent
import JSON
import LLMProtocols
import NIOHTTP1

/// Serves a generation request with `Cortex-Mode: true`, by running an agent with tools.
struct AgentHandler: APIHandler {
  /// The agent speaks Chat Completions. `translation` is nil if the client does too.
  typealias Request = (chat: ChatCompletionRequest, translation: Translation?)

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
    guard api(of: context) != nil else {
      throw .invalidRequest(
        "Cortex-Mode: true requires POST /v1/chat/completions, /v1/responses or /v1/messages.",
        code: "cortex_mode")
    }
    return true
  }

  private static func api(of context: RequestContext) -> ModelAPI? {
    ModelAPI.allCases.first { $0.path == context.call.path }
  }

  func parse(_ context: RequestContext) async throws -> (Request, RequestCost) {
    let api = Self.api(of: context) ?? .chat
    let (request, translation) = try await context.parseBody {
      bytes, limits throws(APIError) -> Request in
      guard api != .chat else {
        return (try ChatCompletionRequest(parsing: bytes, limits: limits), nil)
      }
      let original = try GenerationRequest(parsing: bytes, as: api, limits: limits)
      let (body, translation) = try original.translatedBody(
        to: .chat, identity: ResponseIdentity(model: original.model ?? defaultModel))
      return (try ChatCompletionRequest(parsing: body.bytes, limits: limits), translation)
    }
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
    let model = request.model ?? defaultModel
    return (
      (request, translation),
      .generation(request.root, model: model, promptTokens: request.estimatedPromptTokens)
    )
  }

  func execute(_ parsed: Request, context: RequestContext) async throws -> Response {
    let (request, translation) = parsed
    ProviderResponder.report(ignoredFields: translation?.ignoredFields ?? [], context: context)
    let kind = CallKind(
      model: context.call.model ?? "", effort: request.reasoningEffort ?? "",
      isStreamed: request.isStreaming, runsTools: true)
    let (tokens, tracker) = (TokenCounter(), context.usage)
    var exchange = await client.makeExchange(
      for: request.root, tier: request.serviceTier, kind: kind, context: context)
    exchange.receivesTranslations = translation != nil
    let model = ProviderModel(exchange: exchange) { reply in
      tracker.update { record in
        record.beginRound(at: reply.provider.name, after: tokens.reading.usage)
        record.serviceTier = reply.serviceTier
      }
    }
    var (agent, browser) = await agents.makeAgent()
    agent.limits.tokenBudget = min(agent.limits.tokenBudget, context.availableTokens ?? .max)
    if let span = context.call.span {
      agent.report = { [count = agent.report] report in
        count(report)
        span.recordToolCall(report)
      }
    }
    let run = AgentRun(
      agent: agent, browser: browser, request: request, translation: translation,
      bodyReservation: context.body.reservation,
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
