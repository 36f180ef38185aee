import Agent
import HTTPServer
import JSON
import LLMProtocols
import NIOCore
import NIOHTTP1

extension GatewayService {
  /// Whether an agent is to answer (`Cortex-Mode: true`).
  ///
  /// - Throws: `APIError` (400) where there is none: the client would take what a model says for what
  ///   an agent has looked up.
  func wantsAgent(_ visit: borrowing Visit) throws(APIError) -> Bool {
    let value = visit.headers.first(name: "cortex-mode")?.lowercased()
    guard value == "true" else { return false }
    guard visit.endpoint == .chat else {
      throw .invalidRequest(
        "Cortex-Mode: true is for POST /v1/chat/completions only.", code: "cortex_mode")
    }
    return true
  }

  /// `POST /v1/chat/completions` with `Cortex-Mode: true`.
  func agentChat(_ call: ProviderCall, _ visit: inout Visit) async throws {
    let bytes = try await body(&visit)
    let (request, estimate) = try await LongWork.run(on: bytes.count) { () throws(APIError) in
      let request = try ChatCompletionRequest(parsing: bytes, limits: requestLimits)
      return (request, request.estimatedPromptTokens)
    }
    try refuseWhatAgentsCannot(request)
    var call = call
    call.model = request.model ?? defaultModel
    try await admit(model: call.model, estimate: estimate, &visit)
    let kind = CallKind(
      model: call.model ?? "", effort: request.reasoningEffort ?? "",
      isStreamed: request.isStreaming, runsTools: true)
    let model = ProviderModel(
      providers: providers, call: call, headers: forwarded(visit.headers, isJSON: true),
      tier: await tier(request.serviceTier, kind, &visit))
    var (agent, browser) = await agents.make()
    if let left = visit.tokensLeft { agent.limits.tokens = min(agent.limits.tokens, left) }
    let answer = AgentAnswer(
      agent, browser, request, visit.held, owner: visit.caller.budget, model: model,
      name: call.model ?? "")
    visit.releaseBody()
    request.isStreaming
      ? try await stream(answer, &visit) : try await whole(answer, &visit)
  }

  private func refuseWhatAgentsCannot(_ request: ChatCompletionRequest) throws(APIError) {
    guard request.choiceCount == 1 else {
      throw .invalidRequest("n has to be 1 with Cortex-Mode: true.", param: "n")
    }
    // Calls of these have other shapes, and would be lost.
    guard request.root.present("functions") == nil else {
      throw .invalidRequest(
        "functions cannot be used with Cortex-Mode: true: use tools.", param: "functions")
    }
    let tools = request.tools?.elements ?? []
    guard !tools.contains(where: { $0.member("type")?.string == "custom" }) else {
      throw .invalidRequest(
        "tools have to be of the type function with Cortex-Mode: true.", param: "tools")
    }
  }

  private func stream(_ answer: AgentAnswer, _ visit: inout Visit) async throws {
    var head = newHead(200, &visit)
    head.add("content-type", "text/event-stream; charset=utf-8")
    head.add("cache-control", "no-cache")
    head.add("x-accel-buffering", "no")
    try visit.exchange.begin(head, length: nil)
    try await send(answer, &visit)
  }

  private func whole(_ answer: AgentAnswer, _ visit: inout Visit) async throws {
    let content: [UInt8]
    do {
      content = try await holding(visit.bill) { try await answer.run() }
    } catch {
      visit.bill?.usage = answer.spent
      visit.fail(error as? APIError)
      throw error
    }
    visit.bill?.usage = answer.spent
    visit.bill?.firstPart = .now
    await settle(&visit.bill)
    var head = newHead(200, &visit)
    head.add("content-type", "application/json")
    try await visit.exchange.answer(head, ByteBuffer(bytes: content))
  }
}
