import FoundationEssentials
import JSON
import LLMProtocols
import Logging

/// One answer of an agent, from the client's request to the end or to calls of the client's own tools.
struct AgentTurn<Model: AgentModel>: Sendable {
  private let request: ChatCompletionRequest
  private let owner: String
  private let agent: Agent
  private var model: PatientModel<Model>
  private let spent: SpentTokens
  private let tools: ToolBox
  /// What the client does itself.
  private let clientTools: Set<String>
  private let rounds: RoundRequest
  private let mark = ExternalText.newMark()
  private let deadline: ContinuousClock.Instant
  private var conversation: Conversation
  private var writer: AnswerWriter

  init(
    _ request: ChatCompletionRequest, owner: String, name: String, agent: Agent, model: Model,
    spent: SpentTokens
  ) async {
    self.request = request
    self.owner = owner
    self.agent = agent
    self.model = PatientModel(model)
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
    conversation = await HiddenTurn.restore(
      request.messages.elements.map { AgentMessage($0) }, of: owner, from: agent.store)
    conversation.note(mark: mark)
    writer = AnswerWriter(
      ChunkEncoder(
        id: "chatcmpl-\(HiddenTurn.newSecret())", model: name,
        created: Int(Date().timeIntervalSince1970),
        includesUsage: request.includesUsage || !request.isStreaming))
  }

  /// Whether tools of the server have been called, which may have done something.
  var hasUsedTools: Bool { model.deadline != nil }

  mutating func run(to audience: inout some AgentAudience) async throws {
    var round = 1
    while true {
      let canCall =
        round < agent.limits.rounds && .now < deadline
        && spent.reading.usage.total < agent.limits.tokens
      let answer = try await ask(isFirst: round == 1, canCall: canCall, &audience)
      let calls = canCall ? answer.toolCalls : []
      if calls.isEmpty { return try await end(answer.finishReason, &audience) }
      if try await !go(on: answer, calls, &audience) { return }
      round += 1
    }
  }

  private mutating func end(
    _ reason: String?, _ audience: inout some AgentAudience
  ) async throws {
    let reason = reason == "tool_calls" ? "stop" : reason ?? "stop"
    for data in writer.end(reason, usage: spent.reading.usage) { try await audience.send(data) }
  }

  // MARK: Tools

  /// - Returns: false if the rest is the client's: it has its calls.
  private mutating func go(
    on answer: AccumulatedChoice, _ calls: [AccumulatedChoice.ToolCall],
    _ audience: inout some AgentAudience
  ) async throws -> Bool {
    let secret = HiddenTurn.newSecret()
    // What the client does not see has to be found again when it comes back.
    let hides =
      !conversation.turn.isEmpty || calls.contains { !clientTools.contains($0.name) }
    let named = calls.enumerated().map { index, call in
      // Some providers leave the ids out.
      let isOurs = call.id.isEmpty || (hides && clientTools.contains(call.name))
      return AccumulatedChoice.ToolCall(
        id: isOurs ? HiddenTurn.id(secret, call: index) : call.id,
        name: call.name, arguments: call.arguments)
    }
    conversation.append(try AgentMessage(answer, ids: named.map(\.id)))
    let clients = named.filter { clientTools.contains($0.name) }
    try await run(named.filter { !clientTools.contains($0.name) }, &audience)
    if clients.isEmpty { return true }
    if hides, let store = agent.store {
      var hidden = HiddenTurn(messages: Array(conversation.turn), marks: conversation.marks)
      hidden.forgetPictures(toFit: store.largest)
      await store.write(
        hidden.encoded, under: HiddenTurn.place(secret, of: owner), for: agent.limits.turnTime)
    }
    try await audience.send(writer.calls(clients))
    // What was cut off is no whole call: the client has to know.
    let reason = answer.finishReason == "length" ? "length" : "tool_calls"
    for data in writer.end(reason, usage: spent.reading.usage) {
      try await audience.send(data)
    }
    return false
  }

  private mutating func run(
    _ calls: [AccumulatedChoice.ToolCall], _ audience: inout some AgentAudience
  ) async throws {
    guard !calls.isEmpty else { return }
    // An answer that fails from now on is lost with all that they have done.
    model.deadline = deadline
    let runner = ToolRunner(
      tools: tools, limits: agent.limits, store: agent.store, logger: agent.logger,
      report: agent.report)
    let results = try await runner.run(calls, before: deadline, to: &audience)
    for (call, result) in zip(calls, results) {
      conversation.append(
        ResultMessages.answer(to: call, result, mark: mark, limits: agent.limits))
    }
    guard let pictures = ResultMessages.pictures(results, limits: agent.limits) else { return }
    conversation.append(pictures)
    conversation.forgetPictures(but: 2)
  }

  // MARK: Model requests

  /// One round of the model; what it says goes to the audience at once, unless that wants JSON: then what
  /// it says before it calls tools is no part of the answer.
  private mutating func ask(
    isFirst: Bool, canCall: Bool, _ audience: inout some AgentAudience
  ) async throws -> AccumulatedChoice {
    try await makeRoom(agent.limits.contextTokens, &audience)
    var answer: Model.Answer
    do {
      answer = try await begin(isFirst: isFirst, canCall: canCall)
    } catch let error as APIError {
      try await leaveOut(what: error, &audience)
      answer = try await begin(isFirst: isFirst, canCall: canCall)
    }
    var meter = UsageMeter()
    let promptTokens = conversation.tokens
    defer { spent.add(meter.reading(promptTokens: promptTokens)) }
    var whole = CompletionAccumulator()
    let holds = canCall && wantsJSON
    let writerBefore = writer
    var held: [[UInt8]] = []
    writer.nextRound()
    while let chunk = try await answer.next() {
      meter.observe(chunk)
      do { try whole.add(chunk) } catch { throw APIError.badGateway("The answer: \(error).") }
      guard let data = writer.forward(chunk) else { continue }
      if holds { held.append(data) } else { try await audience.send(data) }
    }
    guard let choice = whole.choices.first(where: { $0.index == 0 }) else {
      throw APIError.badGateway("The provider's answer is empty.")
    }
    if !held.isEmpty, !choice.toolCalls.isEmpty {
      writer = writerBefore
    } else {
      for data in held { try await audience.send(data) }
    }
    return choice
  }

  private func begin(isFirst: Bool, canCall: Bool) async throws -> Model.Answer {
    let body = try body(isFirst: isFirst, canCall: canCall)
    return try await spent.begin(promptTokens: conversation.tokens) { try await model.ask(body) }
  }

  /// Makes a request without what the model did not take possible.
  ///
  /// - Throws: the error, if it is about something else.
  private mutating func leaveOut(
    what error: APIError, _ audience: inout some AgentAudience
  ) async throws {
    if error.error.code == "context_length_exceeded" {
      // The estimate was wrong, or the model reads less than it was said to.
      return try await makeRoom(conversation.tokens / 2, &audience)
    }
    // Many models read nothing but text, and what begins like a picture may be none.
    guard [400, 404, 422].contains(error.status), conversation.refusePictures() else {
      throw error
    }
  }

  private func body(isFirst: Bool, canCall: Bool) throws(APIError) -> [UInt8] {
    var instructions = Instructions(own: agent.instructions)
    instructions.hasTools = canCall
    let date = Date().formatted(.iso8601.year().month().day())
    let first = instructions.message(marks: conversation.marks, date: date)
    return try rounds.body([first] + conversation.messages, isFirst: isFirst, canCall: canCall)
  }

  private mutating func makeRoom(
    _ tokens: Int, _ audience: inout some AgentAudience
  ) async throws {
    guard conversation.tokens > tokens else { return }
    try await audience.tell(progress: "summing up the conversation")
    try await Summary(model: model, modelName: request.model, spent: spent, mark: mark)
      .shorten(&conversation, to: tokens)
  }

  private var wantsJSON: Bool {
    let type = request.root.present("response_format")?.member("type")?.string
    return type != nil && type != "text"
  }
}
