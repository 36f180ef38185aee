import FoundationEssentials
import JSON
import LLMProtocols

extension AgentTurn {
  /// One round of the model; what it says goes to the audience at once, unless that wants JSON: then what
  /// it says before it calls tools is no part of the answer.
  mutating func ask(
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
