import FoundationEssentials
import JSON
import LLMProtocols
import Logging

/// Produces one agent response (a turn) in rounds: each calls the model and runs the tools that it
/// requests. The turn ends when the model finishes or calls a tool that the client must run.
///
/// A ``TurnPlan`` divides the rounds into one or two stages.
struct AgentTurn<Model: AgentModel>: Sendable {
  /// How often one round is repeated after a rejection. Each overflow halves the conversation.
  private static var maximumRecoveries: Int { 8 }
  private static var maximumNotices: Int { 10 }

  private let modelName: String?
  /// The caller's identity. Only the same caller can resume a turn that waits for client tools.
  private let owner: String
  private let agent: Agent
  private var model: RetryingModel<Model>
  private let spent: TokenCounter
  private let delimiter = UntrustedText.newDelimiter()
  private let deadline: ContinuousClock.Instant
  private let wantsJSON: Bool
  private let plan: TurnPlan
  private var stage: Stage
  /// The number of the next round, counted over all stages.
  private var round = 1
  private var writer: ResponseWriter
  /// The URLs that tools have read, in order.
  private var sources: [String] = []
  private var notices: Set<String> = []

  init(
    _ request: ChatCompletionRequest, userMessages: UserMessages, owner: String, name: String,
    agent: Agent, model: Model, spent: TokenCounter
  ) async {
    modelName = request.model
    self.owner = owner
    self.agent = agent
    self.model = RetryingModel(model: model)
    self.spent = spent
    deadline = .now + agent.limits.timeout
    plan = await TurnPlan(
      request, userMessages: userMessages, owner: owner, agent: agent, delimiter: delimiter)
    stage = plan.reading ?? plan.answer(after: nil)
    let format = request.root.nonNullMember("response_format")?.member("type")?.string
    wantsJSON = format != nil && format != "text"
    // Without the whole web, the pages that the agent reads may be private too.
    let isPublic = !plan.seesPrivateText && agent.egress.allowsOtherHosts
    writer = ResponseWriter(
      ChunkEncoder(
        id: "chatcmpl-\(SuspendedTurn.newSecret())", model: name,
        created: Int(Date().timeIntervalSince1970),
        includesUsage: request.includesUsage || !request.isStreaming),
      treatment: isPublic ? .unchanged : wantsJSON ? .json : .markdown, after: plan.shownText)
  }

  /// Whether server-side tools have been called, which may have had side effects.
  var hasUsedTools: Bool { model.deadline != nil }

  mutating func run(to output: inout some AgentOutput) async throws {
    if stage.purpose == .reading {
      try await readWeb(&output)
      await plan.remember(stage)
      stage = plan.answer(after: stage)
    }
    var isFirst = true
    while true {
      let hasNextRound = isWithinLimits
      // The first answer may always call the client's tools, which needs no further round.
      let canCall = stage.acceptsCalls && (hasNextRound || (isFirst && stage.purpose == .answering))
      let response = try await requestRound(isFirst: isFirst, canCall: canCall, &output)
      let callsClient = response.toolCalls.contains { stage.clientTools.contains($0.name) }
      let calls = canCall && (hasNextRound || callsClient) ? response.toolCalls : []
      if calls.isEmpty {
        await plan.remember(stage)
        let reason = response.finishReason == "tool_calls" ? nil : response.finishReason
        return try await end(reason ?? "stop", after: response, &output)
      }
      if try await !handleToolCalls(of: response, calls, &output) { return }
      isFirst = false
    }
  }

  /// Whether another round can follow the next one.
  private var isWithinLimits: Bool {
    round < agent.limits.maximumRounds && .now < deadline
      && spent.reading.usage.total < agent.limits.tokenBudget
  }

  /// Runs rounds until the model calls no tool, or until only the answer is within the limits.
  private mutating func readWeb(_ output: inout some AgentOutput) async throws {
    while isWithinLimits {
      let response = try await requestRound(isFirst: round == 1, canCall: true, &output)
      if response.toolCalls.isEmpty { return }
      _ = try await handleToolCalls(of: response, response.toolCalls, &output)
    }
  }

  private mutating func end(
    _ reason: String, after response: AccumulatedChoice, _ output: inout some AgentOutput
  ) async throws {
    if !sources.isEmpty {
      if agent.listsSources, !wantsJSON {
        let list = "Sources:\n" + sources.map { "- \($0)" }.joined(separator: "\n")
        try await output.send(writer.paragraph(list, isReasoning: false))
      }
      if !agent.egress.hasAccounts { try await output.send(writer.citations(of: sources)) }
    }
    for data in try writer.end(reason, signaturesOf: response, usage: spent.reading.usage) {
      try await output.send(data)
    }
  }

  // MARK: Tools

  /// Runs the server's tools. Returns false if the turn ended with calls for the client to run.
  private mutating func handleToolCalls(
    of response: AccumulatedChoice, _ calls: [AccumulatedChoice.ToolCall],
    _ output: inout some AgentOutput
  ) async throws -> Bool {
    let secret = SuspendedTurn.newSecret()
    let clientTools = stage.clientTools
    // What the client does not get must be stored until it returns: the server's calls, and signed reasoning.
    let hasServerHistory =
      writer.treatment != .unchanged || !stage.conversation.turn.isEmpty
      || calls.contains { !clientTools.contains($0.name) }
    let identifiedCalls = calls.enumerated().map { index, call in
      // Some providers omit the IDs.
      let needsGeneratedID =
        call.id.isEmpty || (hasServerHistory && clientTools.contains(call.name))
      return AccumulatedChoice.ToolCall(
        id: needsGeneratedID ? SuspendedTurn.id(secret, call: index) : call.id,
        name: call.name, arguments: call.arguments)
    }
    let message = try AgentMessage(response, ids: identifiedCalls.map(\.id))
    stage.conversation.append(message)
    let clientCalls = identifiedCalls.filter { clientTools.contains($0.name) }
    try await run(identifiedCalls.filter { !clientTools.contains($0.name) }, &output)
    if clientCalls.isEmpty { return true }
    if hasServerHistory, let store = agent.store {
      var suspended = SuspendedTurn(
        messages: Array(stage.conversation.turn), delimiters: stage.conversation.delimiters)
      suspended.dropImages(toFit: store.maximumValueBytes)
      await store.write(
        suspended.encoded, under: SuspendedTurn.key(secret, of: owner),
        for: agent.limits.suspendedTurnTTL)
    }
    try await output.send(writer.calls(in: message, named: clientTools))
    // Tell the client if the calls were truncated.
    let reason = response.finishReason == "length" ? "length" : "tool_calls"
    try await end(reason, after: response, &output)
    return false
  }

  private mutating func run(
    _ calls: [AccumulatedChoice.ToolCall], _ output: inout some AgentOutput
  ) async throws {
    guard !calls.isEmpty else { return }
    // A failure would now waste the tools' work, so allow retries.
    model.deadline = deadline
    let runner = ToolRunner(
      tools: stage.tools, egress: agent.egress, limits: agent.limits, store: agent.store,
      logger: agent.logger,
      report: agent.report)
    let results = try await runner.run(calls, before: deadline) { try await tell($0, &output) }
    let limit = agent.limits.maximumResultBytes
    for source in results.filter(\.hasSucceeded).compactMap(\.source)
    where source.hasPrefix("http") && !sources.contains(source) {
      sources.append(source)
    }
    for (call, result) in zip(calls, results) {
      stage.conversation.append(
        result.message(
          callID: call.id, delimiter: delimiter, limit: limit))
    }
    guard let images = ImageMessage.make(results, limits: agent.limits) else { return }
    stage.conversation.append(images)
    stage.conversation.dropImages(keepingLast: 2)
  }

  /// A notice becomes part of the answer, unless that must be JSON.
  private mutating func tell(
    _ message: ToolRunner.Message, _ output: inout some AgentOutput
  ) async throws {
    switch message {
    case .progress(let text) where agent.showsProgress:
      try await output.send(writer.paragraph(text, isReasoning: true))
    case .progress(let text): try await output.report(progress: text)
    case .notice(let text):
      guard notices.count < Self.maximumNotices, notices.insert(text).inserted else { return }
      try await output.send(writer.paragraph("> \(text)", isReasoning: wantsJSON))
    }
  }

  // MARK: Model requests

  /// Runs one round. A rejected request is adapted and repeated, unless the client has output of it.
  private mutating func requestRound(
    isFirst: Bool, canCall: Bool, _ output: inout some AgentOutput
  ) async throws -> AccumulatedChoice {
    try await compact(to: agent.limits.contextTokens, &output)
    round += 1
    var recoveries = 0
    while true {
      writer.nextRound()
      do {
        return try await callModel(isFirst: isFirst, canCall: canCall, &output)
      } catch let error as APIError {
        recoveries += 1
        guard !writer.hasRoundOutput, recoveries <= Self.maximumRecoveries,
          try await recover(from: error, &output)
        else { throw error }
      }
    }
  }

  /// Streams the model's text. If the client requested JSON, the text is buffered instead, and
  /// discarded if the round ends in tool calls.
  private mutating func callModel(
    isFirst: Bool, canCall: Bool, _ output: inout some AgentOutput
  ) async throws -> AccumulatedChoice {
    let date = Date().formatted(.iso8601.year().month().day())
    let body = try stage.body(date: date, isFirst: isFirst, canCall: canCall)
    let promptTokens = stage.conversation.tokens
    // A page can dictate this text, which could then enclose the answer in an image.
    guard stage.purpose != .reading else {
      return try await spent.call(model, body, promptTokens: promptTokens) { _ in }
    }
    let buffersOutput = canCall && wantsJSON
    var buffered: [ChatCompletionChunk] = []
    let choice = try await spent.call(model, body, promptTokens: promptTokens) { chunk in
      if buffersOutput {
        buffered.append(chunk)
      } else {
        try await output.send(writer.forward(chunk))
      }
    }
    for chunk in buffered where choice.toolCalls.isEmpty {
      try await output.send(writer.forward(chunk))
    }
    try await output.send(writer.flush())
    return choice
  }

  /// Adapts the conversation to a rejection. Returns false if that changes nothing.
  private mutating func recover(
    from error: APIError, _ output: inout some AgentOutput
  ) async throws -> Bool {
    guard error.error.isContextOverflow else {
      // The model may not support images, or an image may be invalid or too large. Local servers
      // report that with status 500.
      return [400, 404, 413, 415, 422, 500].contains(error.status)
        && stage.conversation.dropRejectedImages()
    }
    // The estimate was too low, or the context window is smaller than configured.
    let before = stage.conversation
    try await compact(to: before.tokens / 2, &output)
    if stage.conversation.tokens >= before.tokens { stage.conversation.dropImages(keepingLast: 0) }
    return stage.conversation.tokens < before.tokens
      || stage.conversation.messages.count < before.messages.count
  }

  private mutating func compact(to tokens: Int, _ output: inout some AgentOutput) async throws {
    guard stage.conversation.tokens > tokens else { return }
    try await tell(.progress("summarizing the conversation"), &output)
    try await ConversationCompactor(
      model: model, modelName: modelName, spent: spent, delimiter: delimiter
    )
    .compact(&stage.conversation, to: tokens)
  }
}

extension AgentOutput {
  fileprivate mutating func send(_ data: [UInt8]?) async throws {
    if let data { try await send(data) }
  }
}
