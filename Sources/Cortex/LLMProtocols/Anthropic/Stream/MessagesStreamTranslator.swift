import JSON

/// Translates a chat completions stream to a Messages API stream.
///
/// Whatever the provider sends, the events follow Anthropic's grammar: `message_start`, then any
/// number of blocks, then `message_delta` and `message_stop`. A block is `content_block_start`, one
/// or more `content_block_delta` and `content_block_stop`. Blocks are numbered from 0 and never
/// overlap. On failure, an `error` event replaces the rest.
package struct MessagesStreamTranslator: Sendable {
  /// Bounds the translator's memory.
  package struct Limits: Sendable {
    /// The number of content blocks in a message.
    package var blocks: Int
    /// The size of the buffered fragments of interleaved tool calls.
    package var waitingBytes: Int

    package init(blocks: Int = 1024, waitingBytes: Int = 1 << 20) {
      self.blocks = blocks
      self.waitingBytes = waitingBytes
    }
  }

  private enum Phase {
    /// No event has been produced yet.
    case waiting
    case streaming
    /// The response is complete, but its usage may still follow.
    case stopping(MessagesStopReason)
    case ended
  }

  private var phase = Phase.waiting
  private var blocks: ContentBlockQueue
  private var hasRefusal = false
  private let context: MessagesResponse.Context

  /// The usage so far.
  package private(set) var meter = UsageMeter()

  package init(for context: MessagesResponse.Context, limits: Limits = Limits()) {
    self.context = context
    blocks = ContentBlockQueue(for: context, limits: limits)
  }

  /// Whether an event has been produced. Until then, an error can be sent as an HTTP status.
  package var hasStarted: Bool {
    if case .waiting = phase { false } else { true }
  }

  /// Whether the last event has been produced. Further input is ignored.
  package var hasEnded: Bool {
    if case .ended = phase { true } else { false }
  }

  package mutating func translate(_ payload: ChatStreamPayload) -> [MessagesStreamEvent] {
    guard !hasEnded else { return [] }
    switch payload {
    case .chunk(let chunk): return translate(chunk)
    case .error(let error): return fail(MessagesError(error))
    case .done: return endOfStream(receivedDone: true)
    }
  }

  /// Call this when the provider's stream ends, with or without `[DONE]`.
  package mutating func finish() -> [MessagesStreamEvent] { endOfStream(receivedDone: false) }

  /// Ends the stream with a gateway error.
  package mutating func fail(_ error: APIError) -> [MessagesStreamEvent] {
    fail(MessagesError(error))
  }

  private mutating func fail(_ error: MessagesError) -> [MessagesStreamEvent] {
    guard !hasEnded else { return [] }
    phase = .ended
    return blocks.takeEvents() + [.error(error)]
  }

  private mutating func translate(_ chunk: ChatCompletionChunk) -> [MessagesStreamEvent] {
    meter.observe(chunk)
    if case .stopping(let reason) = phase {
      return chunk.usage == nil ? [] : end(reason)
    }
    // Azure's first chunk is about the prompt and has no choices.
    guard let choice = chunk.choices.first(where: { $0.index == 0 }) else { return [] }
    var events: [MessagesStreamEvent] = []
    if case .waiting = phase {
      phase = .streaming
      events.append(start())
    }
    do throws(ContentBlockQueue.Overflow) {
      if let delta = choice.delta { try add(delta) }
    } catch {
      return events
        + fail(APIError.badGateway("The provider's response cannot be translated: \(error)."))
    }
    if let finishReason = choice.finishReason { stop(finishReason, choice.node) }
    return events + blocks.takeEvents()
  }

  private mutating func add(_ delta: JSONNode) throws(ContentBlockQueue.Overflow) {
    if context.showsThinking {
      for text in UpstreamText.reasoning(delta) { try blocks.add(text, to: .thinking) }
    }
    for text in UpstreamText.content(delta) { try blocks.add(text, to: .text) }
    if let refusal = delta.member("refusal"), !refusal.rawContents.isEmpty {
      hasRefusal = true
      try blocks.add(refusal, to: .text)
    }
    for call in delta.member("tool_calls")?.elements ?? [] { try blocks.add(call: call) }
  }

  private mutating func stop(_ finishReason: String?, _ choice: JSONNode?) {
    blocks.finish()
    phase = .stopping(
      MessagesStopReason(
        finishReason, choice: choice, hasTools: blocks.hasTools, hasRefusal: hasRefusal,
        stopSequences: context.stopSequences))
  }

  /// Without `[DONE]`, a response that has no finish reason was interrupted.
  private mutating func endOfStream(receivedDone: Bool) -> [MessagesStreamEvent] {
    switch phase {
    case .ended: return []
    case .waiting: return fail(APIError.badGateway("The provider's stream was empty."))
    case .stopping(let reason): return end(reason)
    case .streaming:
      guard receivedDone else {
        return fail(APIError.badGateway("The provider's stream was interrupted."))
      }
      stop(nil, nil)
      guard case .stopping(let reason) = phase else { return [] }
      return blocks.takeEvents() + end(reason)
    }
  }

  /// The input tokens here are an estimate. The final `message_delta` overrides them.
  private func start() -> MessagesStreamEvent {
    MessagesStreamEvent(.messageStart, reserving: 384) { event in
      event.object("message") { message in
        message.field("id", context.id)
        message.field("type", "message")
        message.field("role", "assistant")
        message.field("model", context.model)
        message.array("content") { _ in }
        message.optionalField("stop_reason", nil)
        message.optionalField("stop_sequence", nil)
        TokenUsage(input: context.estimatedPromptTokens)
          .writeMessagesUsage(to: &message)
      }
    }
  }

  private mutating func end(_ reason: MessagesStopReason) -> [MessagesStreamEvent] {
    phase = .ended
    let usage = meter.reading(promptTokens: context.estimatedPromptTokens).usage
    let delta = MessagesStreamEvent(.messageDelta, reserving: 256) { event in
      event.object("delta") { reason.write(to: &$0) }
      usage.writeMessagesUsage(to: &event)
    }
    return [delta, MessagesStreamEvent(.messageStop)]
  }
}
