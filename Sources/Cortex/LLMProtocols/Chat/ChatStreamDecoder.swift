import JSON

/// Decodes a provider's Chat Completions stream. Only the first choice is used.
struct ChatStreamDecoder: StreamDecoder {
  private var parts: PartQueue
  private var calls = ToolCallIndexer()
  /// The deltas of ``ChatExtensions/messageFields``, merged.
  private var extensions: [String: DeltaValue] = [:]
  private var hasChoice = false
  private var hasRefusal = false
  private var finishReason: String?
  private var matchedSequence: String?

  init(limits: PartQueue.Limits = .init()) { parts = PartQueue(limits: limits) }

  mutating func decode(_ event: ServerSentEvent, into events: inout [ModelEvent])
    throws(StreamDecodingError)
  {
    guard let payload = try? ChatStreamPayload(parsing: event.data) else { throw .malformed }
    defer { events += parts.takeEvents() }
    switch payload {
    case .error(let error): throw .provider(error)
    case .done:
      guard hasChoice else { throw .malformed }
      stop(into: &events)
    case .chunk(let chunk):
      if let usage = chunk.usage { events.append(.usage(usage)) }
      // Azure's first chunk is about the prompt and has no choices.
      guard let choice = chunk.choices.first(where: { $0.index == 0 }) else {
        if chunk.usage != nil { finish(into: &events) }
        return
      }
      if let error = choice.error { throw .provider(error) }
      hasChoice = true
      if let delta = choice.delta { try add(delta, isComplete: false) }
      // The response does not end here: some servers send a finish reason after every tool call.
      if let reason = choice.finishReason { setFinishReason(reason, in: choice.node) }
    }
  }

  /// Some servers omit `[DONE]`. Without a finish reason, the response was interrupted.
  mutating func finish(into events: inout [ModelEvent]) {
    if finishReason != nil { stop(into: &events) }
  }

  /// Decodes the message of a response that was not streamed.
  mutating func decode(
    message: JSONNode, of choice: ChatCompletionChunk.Choice, into events: inout [ModelEvent]
  ) throws(StreamDecodingError) {
    try add(message, isComplete: true)
    setFinishReason(choice.finishReason, in: choice.node)
    stop(into: &events)
  }

  private mutating func add(_ delta: JSONNode, isComplete: Bool) throws(StreamDecodingError) {
    func text(_ name: String) -> JSONNode? {
      delta.member(name).flatMap { $0.rawContents.isEmpty ? nil : $0 }
    }
    // vLLM, DeepSeek and others use `reasoning_content`. Newer servers use `reasoning`, or both.
    if let text = text("reasoning_content") ?? text("reasoning") {
      try parts.add(RawText(text), to: .reasoning)
    }
    if let content = delta.member("content") {
      // Mistral sends a list of parts.
      let texts = content.isArray ? content.elements.compactMap { $0.member("text") } : [content]
      for text in texts { try parts.add(RawText(text), to: .text) }
    }
    if let refusal = text("refusal") {
      hasRefusal = true
      try parts.add(RawText(refusal), to: .refusal)
    }
    for (position, call) in (delta.member("tool_calls")?.elements ?? []).enumerated() {
      try parts.add(call: call, number: isComplete ? position : calls.number(of: call))
    }
    for name in ChatExtensions.messageFields {
      // OpenRouter sends an empty list in most chunks.
      guard let value = delta.nonNullMember(name), value.rawBytes.count > "[]".count else {
        continue
      }
      try parts.countBuffered(bytes: value.rawBytes.count)
      do {
        try extensions[name, default: .null].merge(value, limits: .init())
      } catch {
        throw .overflow("\(error)")
      }
    }
  }

  private mutating func setFinishReason(_ reason: String?, in choice: JSONNode) {
    finishReason = reason
    // vLLM and SGLang report the stop sequence.
    matchedSequence = choice.member("stop_reason")?.string ?? choice.member("matched_stop")?.string
  }

  private mutating func stop(into events: inout [ModelEvent]) {
    parts.finish()
    events += parts.takeEvents()
    var fields = ChatExtensions()
    fields.ofCalls = parts.lateExtensions
    for name in ChatExtensions.messageFields {
      fields.ofMessage[name] = extensions[name].map { JSONValue(writing: $0.write) }
    }
    if parts.hasToolCalls, let signature = fields.signature {
      events += [.partStart(.reasoning), .partEnd(signature)]
    }
    events.append(.stop(stopReason))
  }

  /// Some servers finish tool calls with `stop`, after which a client would not run them.
  private var stopReason: StopReason {
    switch finishReason.flatMap(StopReason.init(chat:)) {
    case .maximumTokens: .maximumTokens
    case .refusal: .refusal
    case _ where parts.hasToolCalls: .toolUse
    case _ where hasRefusal: .refusal
    default: matchedSequence.map(StopReason.stopSequence) ?? .endTurn
    }
  }
}
