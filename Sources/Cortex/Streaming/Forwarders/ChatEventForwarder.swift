import LLMProtocols

/// Forwards chat completion chunks, hiding unrequested usage.
struct ChatEventForwarder: EventTranslator {
  private var rewriter: ChunkRewriter
  private var meter = UsageMeter()
  /// Describes the latest chunk, if the next one is likely to repeat it.
  private var template: ChunkTemplate?
  private var unfinishedChoices: Set<Int> = []
  private var hasChoices = false
  private(set) var isFinished = false
  private(set) var failure: ErrorObject?

  init(hidesUsage: Bool) { rewriter = ChunkRewriter(hidesUsage: hidesUsage) }

  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool {
    guard !isFinished else { return true }
    if let data = template?.apply(to: event.data, meter: &meter) {
      output.append(ServerSentEvent(name: event.name, data: data))
      return true
    }
    template = nil
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { return false }
    switch payload {
    case .chunk(let chunk):
      meter.observe(chunk)
      trackChoices(chunk.choices)
      if let data = rewriter.rewrite(chunk, data: event.data) {
        output.append(ServerSentEvent(name: event.name, data: data))
        template = ChunkTemplate(chunk, forwardedAs: data)
      }
    case .error(let error):
      // At most `[DONE]` can follow.
      isFinished = true
      failure = error
      // SDKs do not recognize an error in a list, which is Gemini's format.
      let isList = event.data.first == UInt8(ascii: "[")
      output.append(ServerSentEvent(name: event.name, data: isList ? error.encoded : event.data))
    case .done:
      isFinished = true
      output.append(ServerSentEvent(data: event.data))
    }
    return true
  }

  /// Some servers omit `[DONE]`, so the response is also complete once every choice has finished.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    if isFinished { return true }
    guard hasChoices, unfinishedChoices.isEmpty else { return false }
    isFinished = true
    output.append(ServerSentEvent(data: ChunkEncoder.done))
    return true
  }

  private mutating func trackChoices(_ choices: [ChatCompletionChunk.Choice]) {
    for choice in choices {
      hasChoices = true
      if choice.finishReason != nil {
        unfinishedChoices.remove(choice.index)
      } else if unfinishedChoices.count < ChatCompletionChunk.maximumChoices {
        unfinishedChoices.insert(choice.index)
      }
    }
  }

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isFinished else { return }
    isFinished = true
    output.append(ServerSentEvent(data: error.encoded))
  }

  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}
