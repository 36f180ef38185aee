import JSON

/// Turns the chunks of a chat completions stream into the events of a Messages stream.
///
/// The events follow Anthropic's grammar, whatever the provider sends:
///
///     message_start (content_block_start content_block_delta+ content_block_stop)*
///     message_delta message_stop
///
/// with an `error` as the last event in place of the rest if something goes wrong, and blocks that
/// are numbered from 0 and never overlap.
package struct MessagesStreamTranslator: Sendable {
  /// What a stream may have and may keep waiting.
  package struct Limits: Sendable {
    /// Content blocks of one message.
    package var blocks: Int
    /// Fragments of interleaved calls that wait for their turn.
    package var waitingBytes: Int

    package init(blocks: Int = 1024, waitingBytes: Int = 1 << 20) {
      self.blocks = blocks
      self.waitingBytes = waitingBytes
    }
  }

  private enum Phase {
    /// Nothing has come yet.
    case waiting
    case streaming
    /// The answer is complete; its usage may still come.
    case stopping(StopReason)
    case ended
  }

  private var phase = Phase.waiting
  private var blocks: ContentBlockQueue
  private var hasRefusal = false
  private let expectations: MessagesResponse.Expectations

  /// What the stream has cost so far.
  package private(set) var meter = UsageMeter()

  package init(for expectations: MessagesResponse.Expectations, limits: Limits = Limits()) {
    self.expectations = expectations
    blocks = ContentBlockQueue(for: expectations, limits: limits)
  }

  /// Whether an event has been made: before that, an error can still be a status.
  package var hasStarted: Bool {
    if case .waiting = phase { false } else { true }
  }

  /// Whether the last event has been made; what comes after it is ignored.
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

  /// The provider's bytes have ended, with or without `[DONE]`.
  package mutating func finish() -> [MessagesStreamEvent] { endOfStream(receivedDone: false) }

  /// Ends the stream with an error of the gateway's own.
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
        + fail(APIError.badGateway("The provider's answer cannot be translated: \(error)."))
    }
    if let finishReason = choice.finishReason { stop(finishReason, choice.node) }
    return events + blocks.takeEvents()
  }

  private mutating func add(_ delta: JSONNode) throws(ContentBlockQueue.Overflow) {
    if expectations.showsThinking {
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
      StopReason(
        finishReason, choice: choice, hasTools: blocks.hasTools, hasRefusal: hasRefusal,
        stopSequences: expectations.stopSequences))
  }

  /// - Parameter isOrderly: whether the provider said that this is the end. If not, an answer
  ///   without a reason for its end was cut off.
  private mutating func endOfStream(receivedDone: Bool) -> [MessagesStreamEvent] {
    switch phase {
    case .ended: return []
    case .waiting: return fail(APIError.badGateway("The provider's stream ended before it began."))
    case .stopping(let reason): return end(reason)
    case .streaming:
      guard receivedDone else {
        return fail(APIError.badGateway("The provider's stream broke off."))
      }
      stop(nil, nil)
      guard case .stopping(let reason) = phase else { return [] }
      return blocks.takeEvents() + end(reason)
    }
  }

  /// Input tokens are an estimate here and counted in the last delta, which overrides them.
  private func start() -> MessagesStreamEvent {
    MessagesStreamEvent(.messageStart, reserving: 384) { event in
      event.object("message") { message in
        message.field("id", expectations.id)
        message.field("type", "message")
        message.field("role", "assistant")
        message.field("model", expectations.model)
        message.array("content") { _ in }
        message.optionalField("stop_reason", nil)
        message.optionalField("stop_sequence", nil)
        TokenUsage(input: expectations.estimatedPromptTokens)
          .writeMessagesUsage(to: &message)
      }
    }
  }

  private mutating func end(_ reason: StopReason) -> [MessagesStreamEvent] {
    phase = .ended
    let usage = meter.reading(promptTokens: expectations.estimatedPromptTokens).usage
    let delta = MessagesStreamEvent(.messageDelta, reserving: 256) { event in
      event.object("delta") { reason.write(to: &$0) }
      usage.writeMessagesUsage(to: &event)
    }
    return [delta, MessagesStreamEvent(.messageStop)]
  }
}
