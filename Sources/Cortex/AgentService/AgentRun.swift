package import Accounting
import Agent
package import Core
import JSON
package import LLMProtocols
package import Logging
package import Providers
package import Streaming
import WebTools

/// One response of an agent (a model that calls tools in a loop), with its browser session.
package final class AgentRun: EventSource {
  private let agent: Agent
  private let browser: AgentBrowser?
  private let request: ChatCompletionRequest
  private let userMessages: UserMessages
  /// Nil if the client speaks Chat Completions, as the agent does.
  private let translation: Translation?
  private let bodyReservation: ByteBudget.Reservation?
  private let owner: String
  /// The model's name in the response.
  private let name: String
  private let model: ProviderModel
  private let tokens = TokenCounter()

  /// - Parameters:
  ///   - request: What to respond to.
  ///   - agents: Provides the agent and its tools.
  ///   - exchange: Sends each of the agent's calls to its model.
  ///   - tracker: Reserves and charges each round.
  ///   - caller: Decides the tools. Others must not see what is stored for it.
  ///   - logger: Gets one line for each tool call.
  ///   - bodyReservation: Is kept until the end, because every model call sends the body again.
  package init(
    _ request: AgentRequest, agents: AgentFactory, exchange: GenerationExchange,
    tracker: UsageTracker?, caller: Caller, logger: Logger,
    bodyReservation: ByteBudget.Reservation?
  ) async {
    var exchange = exchange
    exchange.receivesTranslations = request.translation != nil
    model = ProviderModel(exchange: exchange, tracker: tracker, spent: tokens)
    var (agent, browser) = await agents.makeAgent(request.kind, with: caller.tools)
    agent.showsProgress = request.isSelectedByName
    agent.listsSources =
      request.isSelectedByName && (request.translation != nil || agent.egress.hasAccounts)
    if agents.usesModelContext, let limit = await exchange.inputLimit() {
      // The rest is for the system prompt, the tools and the response.
      agent.limits.contextTokens = max(limit / 4 * 3, AgentLimits.minimumContextTokens)
    }
    agent.report = { [count = agent.report, span = exchange.call.span] report in
      count(report)
      logger.info("tool call", metadata: report.metadata)
      let errorType = [.done, .cached].contains(report.outcome) ? nil : report.outcome.rawValue
      span?.recordToolCall(report.tool, duration: report.duration, errorType: errorType)
    }
    self.agent = agent
    self.browser = browser
    self.request = request.chat
    userMessages = request.userMessages
    // A turn that one key has suspended can hold what the owner's other keys must not read.
    owner = (caller.tools.map(\.description).sorted() + [caller.account]).joined(separator: "\n")
    name = (request.isSelectedByName ? request.kind.rawValue : "") + (model.call.model ?? "")
    self.bodyReservation = bodyReservation
    translation = request.translation
  }

  package var usage: UsageMeter.Reading? { tokens.reading }

  package func run(to client: StreamClient) async throws -> StreamEnd {
    var output = StreamedOutput(client: client, translator: translation?.makeStreamTranslator())
    do {
      try await generate(to: &output)
      return output.end
    } catch let error as APIError where !client.isUnsent {
      return output.end(failingWith: error)
    }
  }

  /// Runs the agent to its end and returns the body for the client.
  ///
  /// - Throws: `APIError` if the model fails or its response is invalid, `JSONError` if the
  ///   completion cannot be parsed for translation, or `CancellationError`.
  package func collect() async throws -> [UInt8] {
    var output = CollectedOutput()
    try await generate(to: &output)
    let completion = output.completion.encoded
    guard let translation else { return completion }
    return try translation.translate(
      JSONDocument(parsing: completion, limits: .init(bytes: .max)).root
    ).0
  }

  private func generate(to output: inout some AgentOutput) async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      if let browser { group.addTask { await browser.run() } }
      defer { group.cancelAll() }
      try await agent.respond(
        request, userMessages: userMessages, for: owner, using: model, named: name, to: &output,
        spent: tokens
      )
    }
  }
}

extension ToolReport {
  /// The fields of the log line, which has neither arguments nor results.
  fileprivate var metadata: Logger.Metadata {
    var metadata: Logger.Metadata = [
      "tool": "\(tool)", "outcome": "\(outcome.rawValue)", "seconds": "\(duration / .seconds(1))",
    ]
    if let host = target?.host {
      // The model may have put private text into the subdomain of a host that was refused.
      let isWhole = outcome != .refused || host.last?.isNumber == true
      let shown = isWhole ? host : host.split(separator: ".").suffix(2).joined(separator: ".")
      metadata["host"] = "\(shown.prefix(255))"
    }
    if case .account(let name) = target?.kind { metadata["account"] = "\(name)" }
    return metadata
  }
}

/// Forwards chunks as events of the client's API. The last events wait until the tokens are charged.
private struct StreamedOutput: AgentOutput {
  let client: StreamClient
  var translator: StreamTranslator?
  var pending: [ServerSentEvent] = []

  mutating func send(_ data: [UInt8]) async throws {
    let event = ServerSentEvent(data: data)
    switch translator?.translate(event, into: &pending) {
    case nil: pending.append(event)
    case false?: throw APIError(.malformedStream)
    case true?: break
    }
    if let failure = translator?.failure { throw APIError(failure) }
    guard !pending.isEmpty, data != ChunkEncoder.done, translator?.isFinished != true else {
      return
    }
    try await client.send(exchange(&pending, with: []))
  }

  /// The end of a complete response.
  var end: StreamEnd { StreamEnd(pending) }

  mutating func end(failingWith failure: APIError) -> StreamEnd {
    if translator == nil { pending = [ServerSentEvent(data: failure.error.encoded)] }
    translator?.fail(failure.error, into: &pending)
    return StreamEnd(pending, failure: failure)
  }

  mutating func report(progress: String) async throws { try await client.send(comment: progress) }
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
