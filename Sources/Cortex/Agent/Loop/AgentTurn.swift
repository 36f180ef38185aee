import FoundationEssentials
import JSON
import LLMProtocols
import Logging

/// Produces one agent response (a turn) in rounds: each calls the model and runs the tools that it
/// requests. The turn ends when the model finishes or calls a tool that the client must run.
struct AgentTurn<Model: AgentModel>: Sendable {
  private let request: ChatCompletionRequest
  /// The caller's identity. Only the same caller can resume a turn that waits for client tools.
  private let owner: String
  private let agent: Agent
  private var model: RetryingModel<Model>
  private let spent: TokenCounter
  private let tools: ToolRegistry
  /// The names of the tools that the client runs.
  private let clientTools: Set<String>
  private let rounds: RoundRequest
  private let delimiter = UntrustedText.newDelimiter()
  private let deadline: ContinuousClock.Instant
  private var conversation: Conversation
  private var writer: ResponseWriter

  init(
    _ request: ChatCompletionRequest, owner: String, name: String, agent: Agent, model: Model,
    spent: TokenCounter
  ) async {
    self.request = request
    self.owner = owner
    self.agent = agent
    self.model = RetryingModel(model)
    self.spent = spent
    clientTools = Set(
      (request.tools?.elements ?? []).compactMap { $0.member("function")?.member("name")?.string })
    let serverTools = agent.tools.without(clientTools)
    tools = serverTools.first(agent.limits.maximumTools - clientTools.count)
    if let name = serverTools.names.dropFirst(tools.names.count).first {
      agent.logger.notice(
        "Some tools are not offered: the limit is \(agent.limits.maximumTools)",
        metadata: ["first_left_out": "\(name)"])
    }
    rounds = RoundRequest(request, serverTools: tools.definitions)
    deadline = .now + agent.limits.timeout
    conversation = await SuspendedTurn.restore(
      request.messages.elements.map { AgentMessage($0) }, of: owner, from: agent.store)
    conversation.note(delimiter: delimiter)
    writer = ResponseWriter(
      ChunkEncoder(
        id: "chatcmpl-\(SuspendedTurn.newSecret())", model: name,
        created: Int(Date().timeIntervalSince1970),
        includesUsage: request.includesUsage || !request.isStreaming))
  }

  /// Whether server-side tools have been called, which may have had side effects.
  var hasUsedTools: Bool { model.deadline != nil }

  mutating func run(to output: inout some AgentOutput) async throws {
    var round = 1
    while true {
      let canCall =
        round < agent.limits.maximumRounds && .now < deadline
        && spent.reading.usage.total < agent.limits.tokenBudget
      let response = try await requestRound(isFirst: round == 1, canCall: canCall, &output)
      let calls = canCall ? response.toolCalls : []
      if calls.isEmpty { return try await end(response.finishReason, &output) }
      if try await !handleToolCalls(of: response, calls, &output) { return }
      round += 1
    }
  }

  private mutating func end(
    _ reason: String?, _ output: inout some AgentOutput
  ) async throws {
    let reason = reason == "tool_calls" ? "stop" : reason ?? "stop"
    for data in writer.end(reason, usage: spent.reading.usage) { try await output.send(data) }
  }

  // MARK: Tools

  /// Runs the server's tools. Returns false if the turn ended with calls for the client to run.
  private mutating func handleToolCalls(
    of response: AccumulatedChoice, _ calls: [AccumulatedChoice.ToolCall],
    _ output: inout some AgentOutput
  ) async throws -> Bool {
    let secret = SuspendedTurn.newSecret()
    // Messages that the client does not see must be stored until it returns.
    let hasServerHistory =
      !conversation.turn.isEmpty || calls.contains { !clientTools.contains($0.name) }
    let identifiedCalls = calls.enumerated().map { index, call in
      // Some providers omit the IDs.
      let needsGeneratedID =
        call.id.isEmpty || (hasServerHistory && clientTools.contains(call.name))
      return AccumulatedChoice.ToolCall(
        id: needsGeneratedID ? SuspendedTurn.id(secret, call: index) : call.id,
        name: call.name, arguments: call.arguments)
    }
    conversation.append(try AgentMessage(response, ids: identifiedCalls.map(\.id)))
    let clientCalls = identifiedCalls.filter { clientTools.contains($0.name) }
    try await run(identifiedCalls.filter { !clientTools.contains($0.name) }, &output)
    if clientCalls.isEmpty { return true }
    if hasServerHistory, let store = agent.store {
      var suspended = SuspendedTurn(
        messages: Array(conversation.turn), delimiters: conversation.delimiters)
      suspended.dropImages(toFit: store.maximumValueBytes)
      await store.write(
        suspended.encoded, under: SuspendedTurn.key(secret, of: owner),
        for: agent.limits.suspendedTurnTTL)
    }
    try await output.send(writer.calls(clientCalls))
    // Tell the client if the calls were truncated.
    let reason = response.finishReason == "length" ? "length" : "tool_calls"
    for data in writer.end(reason, usage: spent.reading.usage) {
      try await output.send(data)
    }
    return false
  }

  private mutating func run(
    _ calls: [AccumulatedChoice.ToolCall], _ output: inout some AgentOutput
  ) async throws {
    guard !calls.isEmpty else { return }
    // A failure would now waste the tools' work, so allow retries.
    model.deadline = deadline
    let runner = ToolRunner(
      tools: tools, limits: agent.limits, store: agent.store, logger: agent.logger,
      report: agent.report)
    let results = try await runner.run(calls, before: deadline, to: &output)
    for (call, result) in zip(calls, results) {
      conversation.append(
        ResultMessages.message(for: call, result, delimiter: delimiter, limits: agent.limits))
    }
    guard let images = ResultMessages.images(results, limits: agent.limits) else { return }
    conversation.append(images)
    conversation.dropImages(keepingLast: 2)
  }

  // MARK: Model requests

  /// Runs one round and streams the model's text. If the client requested JSON, the text is
  /// buffered instead, and discarded if the round ends in tool calls.
  private mutating func requestRound(
    isFirst: Bool, canCall: Bool, _ output: inout some AgentOutput
  ) async throws -> AccumulatedChoice {
    try await compact(agent.limits.contextTokens, &output)
    var response: Model.Response
    do {
      response = try await begin(isFirst: isFirst, canCall: canCall)
    } catch let error as APIError {
      try await recover(from: error, &output)
      response = try await begin(isFirst: isFirst, canCall: canCall)
    }
    var meter = UsageMeter()
    let promptTokens = conversation.tokens
    defer { spent.add(meter.reading(promptTokens: promptTokens)) }
    var accumulator = CompletionAccumulator()
    let buffersOutput = canCall && wantsJSON
    let writerBefore = writer
    var buffered: [[UInt8]] = []
    writer.nextRound()
    while let chunk = try await response.next() {
      meter.observe(chunk)
      do { try accumulator.add(chunk) } catch {
        throw APIError.badGateway("Invalid provider response: \(error).")
      }
      guard let data = writer.forward(chunk) else { continue }
      if buffersOutput { buffered.append(data) } else { try await output.send(data) }
    }
    guard let choice = accumulator.choices.first(where: { $0.index == 0 }) else {
      throw APIError.badGateway("The provider's response is empty.")
    }
    if !buffered.isEmpty, !choice.toolCalls.isEmpty {
      writer = writerBefore
    } else {
      for data in buffered { try await output.send(data) }
    }
    return choice
  }

  private func begin(isFirst: Bool, canCall: Bool) async throws -> Model.Response {
    let body = try body(isFirst: isFirst, canCall: canCall)
    return try await spent.begin(promptTokens: conversation.tokens) { try await model.send(body) }
  }

  /// Adapts the conversation so that a rejected request can be retried. Rethrows other errors.
  private mutating func recover(
    from error: APIError, _ output: inout some AgentOutput
  ) async throws {
    if error.error.code == "context_length_exceeded" {
      // The estimate was too low, or the context window is smaller than configured.
      return try await compact(conversation.tokens / 2, &output)
    }
    // The model may not support images, or an image may be invalid.
    guard [400, 404, 422].contains(error.status), conversation.dropRejectedImages() else {
      throw error
    }
  }

  private func body(isFirst: Bool, canCall: Bool) throws(APIError) -> [UInt8] {
    var instructions = SystemPrompt(custom: agent.instructions)
    instructions.hasTools = canCall
    let date = Date().formatted(.iso8601.year().month().day())
    let first = instructions.message(delimiters: conversation.delimiters, date: date)
    return try rounds.body([first] + conversation.messages, isFirst: isFirst, canCall: canCall)
  }

  private mutating func compact(
    _ tokens: Int, _ output: inout some AgentOutput
  ) async throws {
    guard conversation.tokens > tokens else { return }
    try await output.report(progress: "summarizing the conversation")
    try await ConversationCompactor(
      model: model, modelName: request.model, spent: spent, delimiter: delimiter
    )
    .compact(&conversation, to: tokens)
  }

  private var wantsJSON: Bool {
    let type = request.root.nonNullMember("response_format")?.member("type")?.string
    return type != nil && type != "text"
  }
}
