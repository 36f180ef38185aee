import LLMProtocols

/// Chunks of chat completions as the events of a Messages stream.
struct MessagesEvents: EventTranslation {
  private var translator: MessagesStreamTranslator
  private let estimatedPromptTokens: Int

  init(_ expectations: MessagesResponse.Expectations) {
    translator = MessagesStreamTranslator(for: expectations)
    estimatedPromptTokens = expectations.estimatedPromptTokens
  }

  private(set) var failure: ErrorObject?

  var isOver: Bool { translator.hasEnded }

  mutating func take(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { return false }
    if case .error(let error) = payload, !isOver { failure = error }
    add(translator.translate(payload), to: &output)
    return true
  }

  mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    // Before the first event, the error is the status of the answer.
    guard translator.hasStarted else { return false }
    add(translator.finish(), to: &output)
    return failure == nil
  }

  mutating func breakOff(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    add(translator.fail(APIError(status: 502, error)), to: &output)
  }

  func spent(promptTokens: Int) -> UsageMeter.Reading {
    translator.meter.reading(promptTokens: promptTokens)
  }

  private mutating func add(_ events: [MessagesStreamEvent], to output: inout [ServerSentEvent]) {
    for event in events {
      if event.kind == .error { failure = failure ?? .reported }
      output.append(ServerSentEvent(name: event.kind.rawValue, data: event.data))
    }
  }
}
