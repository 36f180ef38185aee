import Agent
import LLMProtocols
import WebTools

/// The events of an agent's answer, and its browser beside it as long as that takes.
struct AgentAnswer: AnswerSource {
  let agent: Agent
  let browser: BrowserVisit?
  let request: ChatCompletionRequest
  /// What the request takes of the room for all: each round needs it.
  private let held: HeldBody?
  let owner: String
  let model: ProviderModel
  /// What the client calls the model.
  let name: String
  private let tokens = SpentTokens()

  init(
    _ agent: Agent, _ browser: BrowserVisit?, _ request: ChatCompletionRequest, _ held: HeldBody?,
    owner: String, model: ProviderModel, name: String
  ) {
    self.agent = agent
    self.browser = browser
    self.request = request
    self.held = held
    self.owner = owner
    self.model = model
    self.name = name
  }

  var spent: UsageMeter.Reading { tokens.reading }

  mutating func run(
    to sink: inout some EventSink, settle: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError? {
    var audience = EventAudience(sink: sink)
    defer { sink = audience.sink }
    do {
      try await answer(to: &audience)
    } catch let error as APIError where !audience.sink.isUntouched {
      await settle(spent)
      try await audience.sink.send(failure: [ServerSentEvent(data: error.error.encoded)])
      return error
    }
    await settle(spent)
    try await audience.sink.send([ServerSentEvent(data: ChunkEncoder.done)])
    return nil
  }

  /// The answer, to somebody who waits for all of it.
  func run() async throws -> [UInt8] {
    var listener = WholeAudience()
    try await answer(to: &listener)
    return listener.whole.encoded
  }

  private func answer(to audience: inout some AgentAudience) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      if let browser { group.addTask { await browser.run() } }
      defer { group.cancelAll() }
      try await agent.answer(
        request, of: owner, by: model, called: name, to: &audience, spent: tokens)
    }
  }
}

/// Passes an answer on as events, but for its end: what it has cost is settled before.
private struct EventAudience<Sink: EventSink>: AgentAudience {
  var sink: Sink

  mutating func send(_ data: [UInt8]) async throws {
    if data == ChunkEncoder.done { return }
    try await sink.send([ServerSentEvent(data: data)])
  }

  mutating func tell(progress: String) async throws { try await sink.send(comment: progress) }
}

/// Puts an answer together.
private struct WholeAudience: AgentAudience {
  var whole = CompletionAccumulator()

  mutating func send(_ data: [UInt8]) async throws {
    guard case .chunk(let chunk) = try ChatStreamPayload(parsing: data) else { return }
    do { try whole.add(chunk) } catch { throw APIError.badGateway("The answer: \(error).") }
  }

  mutating func tell(progress: String) async throws {}
}
