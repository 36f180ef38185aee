import FoundationEssentials
import JSON
import LLMProtocols
import Logging

/// One answer of an agent, from the client's request to the end or to calls of the client's own tools.
struct AgentTurn<Model: AgentModel>: Sendable {
  private let request: ChatCompletionRequest
  private let owner: String
  private let agent: Agent
  private var model: RetryingModel<Model>
  private let spent: SpentTokens
  private let tools: ToolBox
  /// What the client does itself.
  private let clientTools: Set<String>
  private let rounds: RoundRequest
  private let delimiter = UntrustedText.newDelimiter()
  private let deadline: ContinuousClock.Instant
  private var conversation: Conversation
  private var writer: ResponseWriter

  init(
    _ request: ChatCompletionRequest, owner: String, name: String, agent: Agent, model: Model,
    spent: SpentTokens
  ) async {
    self.request = request
    self.owner = owner
    self.agent = agent
    self.model = RetryingModel(model)
    self.spent = spent
    clientTools = Set(
      (request.tools?.elements ?? []).compactMap { $0.member("function")?.member("name")?.string })
    let others = agent.tools.without(clientTools)
    tools = others.first(agent.limits.tools - clientTools.count)
    if let name = others.names.dropFirst(tools.names.count).first {
      agent.logger.notice(
        "Not all tools are offered: a model takes \(agent.limits.tools)",
        metadata: ["first_left_out": "\(name)"])
    }
    rounds = RoundRequest(request, serverTools: tools.definitions)
    deadline = .now + agent.limits.time
    conversation = await SuspendedTurn.restore(
      request.messages.elements.map { AgentMessage($0) }, of: owner, from: agent.store)
    conversation.note(delimiter: delimiter)
    writer = ResponseWriter(
      ChunkEncoder(
        id: "chatcmpl-\(SuspendedTurn.newSecret())", model: name,
        created: Int(Date().timeIntervalSince1970),
        includesUsage: request.includesUsage || !request.isStreaming))
  }

  /// Whether tools of the server have been called, which may have done something.
  var hasUsedTools: Bool { model.deadline != nil }

  mutating func run(to output: inout some AgentAudience) async throws {
    var round = 1
    while true {
      let canCall =
        round < agent.limits.rounds && .now < deadline
        && spent.reading.usage.total < agent.limits.tokens
      let response = try await requestRound(isFirst: round == 1, canCall: canCall, &output)
      let calls = canCall ? response.toolCalls : []
      if calls.isEmpty { return try await end(response.finishReason, &output) }
      if try await !handleToolCalls(on: response, calls, &output) { return }
      round += 1
    }
  }

  private mutating func end(
    _ reason: String?, _ output: inout some AgentAudience
  ) async throws {
    let reason = reason == "tool_calls" ? "stop" : reason ?? "stop"
    for data in writer.end(reason, usage: spent.reading.usage) { try await output.send(data) }
  }

  // MARK: Tools

  /// - Returns: false if the rest is the client's: it has its calls.
  private mutating func handleToolCalls(
    on response: AccumulatedChoice, _ calls: [AccumulatedChoice.ToolCall],
    _ output: inout some AgentAudience
  ) async throws -> Bool {
    let secret = SuspendedTurn.newSecret()
    // What the client does not see has to be found again when it comes back.
    let hasServerHistory =
      !conversation.turn.isEmpty || calls.contains { !clientTools.contains($0.name) }
    let named = calls.enumerated().map { index, call in
      // Some providers leave the ids out.
      let needsGeneratedID =
        call.id.isEmpty || (hasServerHistory && clientTools.contains(call.name))
      return AccumulatedChoice.ToolCall(
        id: needsGeneratedID ? SuspendedTurn.id(secret, call: index) : call.id,
        name: call.name, arguments: call.arguments)
    }
    conversation.append(try AgentMessage(response, ids: named.map(\.id)))
    let clients = named.filter { clientTools.contains($0.name) }
    try await run(named.filter { !clientTools.contains($0.name) }, &output)
    if clients.isEmpty { return true }
    if hasServerHistory, let store = agent.store {
      var hidden = SuspendedTurn(
        messages: Array(conversation.turn), delimiters: conversation.delimiters)
      hidden.dropImages(toFit: store.largest)
      await store.write(
        hidden.encoded, under: SuspendedTurn.key(secret, of: owner),
        for: agent.limits.suspendedTurnTTL)
    }
    try await output.send(writer.calls(clients))
    // What was cut off is no whole call: the client has to know.
    let reason = response.finishReason == "length" ? "length" : "tool_calls"
    for data in writer.end(reason, usage: spent.reading.usage) {
      try await output.send(data)
    }
    return false
  }

  private mutating func run(
    _ calls: [AccumulatedChoice.ToolCall], _ output: inout some AgentAudience
  ) async throws {
    guard !calls.isEmpty else { return }
    // An answer that fails from now on is lost with all that they have done.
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

  /// One round of the model; what it says goes to the audience at once, unless that wants JSON: then what
  /// it says before it calls tools is no part of the answer.
  private mutating func requestRound(
    isFirst: Bool, canCall: Bool, _ output: inout some AgentAudience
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
      do { try accumulator.add(chunk) } catch { throw APIError.badGateway("The answer: \(error).") }
      guard let data = writer.forward(chunk) else { continue }
      if buffersOutput { buffered.append(data) } else { try await output.send(data) }
    }
    guard let choice = accumulator.choices.first(where: { $0.index == 0 }) else {
      throw APIError.badGateway("The provider's answer is empty.")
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
    return try await spent.begin(promptTokens: conversation.tokens) { try await model.ask(body) }
  }

  /// Makes a request without what the model did not take possible.
  ///
  /// - Throws: the error, if it is about something else.
  private mutating func recover(
    from error: APIError, _ output: inout some AgentAudience
  ) async throws {
    if error.error.code == "context_length_exceeded" {
      // The estimate was wrong, or the model reads less than it was said to.
      return try await compact(conversation.tokens / 2, &output)
    }
    // Many models read nothing but text, and what begins like a picture may be none.
    guard [400, 404, 422].contains(error.status), conversation.dropRejectedImages() else {
      throw error
    }
  }

  private func body(isFirst: Bool, canCall: Bool) throws(APIError) -> [UInt8] {
    var instructions = SystemPrompt(own: agent.instructions)
    instructions.hasTools = canCall
    let date = Date().formatted(.iso8601.year().month().day())
    let first = instructions.message(delimiters: conversation.delimiters, date: date)
    return try rounds.body([first] + conversation.messages, isFirst: isFirst, canCall: canCall)
  }

  private mutating func compact(
    _ tokens: Int, _ output: inout some AgentAudience
  ) async throws {
    guard conversation.tokens > tokens else { return }
    try await output.tell(progress: "summing up the conversation")
    try await ConversationCompactor(
      model: model, modelName: request.model, spent: spent, delimiter: delimiter
    )
    .compact(&conversation, to: tokens)
  }

  private var wantsJSON: Bool {
    let type = request.root.present("response_format")?.member("type")?.string
    return type != nil && type != "text"
  }
}
