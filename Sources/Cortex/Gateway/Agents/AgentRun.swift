import Agent
import Core
import LLMProtocols
import WebTools

/// One response of an agent (a model that calls tools in a loop), with its browser session.
struct AgentRun: EventSource {
  let agent: Agent
  let browser: AgentBrowser?
  let request: ChatCompletionRequest
  /// Counts the request body against the memory limit, because every model call sends it again.
  let bodyReservation: ByteBudget.Reservation?
  let owner: String
  let model: ProviderModel
  let tokens: TokenCounter

  var usage: UsageMeter.Reading { tokens.reading }

  mutating func run(
    to sink: inout some EventSink, willFinish: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError? {
    var output = StreamedOutput(sink: sink)
    defer { sink = output.sink }
    do {
      try await generate(to: &output)
    } catch let error as APIError where !output.sink.isUnsent {
      await willFinish(usage)
      try await output.sink.send(failure: [ServerSentEvent(data: error.error.encoded)])
      return error
    }
    await willFinish(usage)
    try await output.sink.send([ServerSentEvent(data: ChunkEncoder.done)])
    return nil
  }

  /// Runs the agent to its end and returns the encoded chat completion.
  func collect() async throws -> [UInt8] {
    var output = CollectedOutput()
    try await generate(to: &output)
    return output.completion.encoded
  }

  private func generate(to output: inout some AgentOutput) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      if let browser { group.addTask { await browser.run() } }
      defer { group.cancelAll() }
      try await agent.respond(
        request, for: owner, using: model, named: model.call.model ?? "", to: &output, spent: tokens
      )
    }
  }
}

/// Forwards chunks as events, except `[DONE]`, which must wait until the tokens are charged.
private struct StreamedOutput<Sink: EventSink>: AgentOutput {
  var sink: Sink

  mutating func send(_ data: [UInt8]) async throws {
    if data == ChunkEncoder.done { return }
    try await sink.send([ServerSentEvent(data: data)])
  }

  mutating func report(progress: String) async throws { try await sink.send(comment: progress) }
}

/// Accumulates chunks into one chat completion.
private struct CollectedOutput: AgentOutput {
  var completion = CompletionAccumulator()

  mutating func send(_ data: [UInt8]) async throws {
    guard case .chunk(let chunk) = try ChatStreamPayload(parsing: data) else { return }
    do { try completion.add(chunk) } catch {
      throw APIError.badGateway("The response cannot be assembled: \(error).")
    }
  }

  mutating func report(progress: String) async throws {}
}
