import JSON

/// Decodes a provider's Messages stream.
///
/// Blocks follow each other, but llama-server sends all `content_block_stop` events, and the
/// signature of thinking, at the end. So a block also ends when the next one starts.
struct MessagesStreamDecoder: StreamDecoder {
  private static let maximumSignatureBytes = 4 << 20

  private struct Block {
    let index: Int?
    /// `text` is what the start event contained, until a delta replaces or follows it.
    var part: ModelResponse.Part
  }

  private var open: Block?
  private var usage = MessagesUsage()
  private var hasToolCalls = false
  private var stopReason: StopReason?

  mutating func decode(_ event: ServerSentEvent, into events: inout [ModelEvent])
    throws(StreamDecodingError)
  {
    guard let event = MessagesEvent(parsing: event.data) else { throw .malformed }
    if let error = event.error { throw .provider(error) }
    if let total = usage.add(event) { events.append(.usage(total)) }
    let index = event.root.member("index")?.integer
    switch event.type {
    case "content_block_start":
      endBlock(into: &events)
      if let part = event.root.member("content_block").flatMap(MessagesCodec.part) {
        start(Block(index: index, part: part), into: &events)
      }
    case "content_block_delta" where open != nil && open?.index == index:
      try add(event, into: &events)
    case "content_block_stop" where open?.index == index: endBlock(into: &events)
    case "message_delta":
      do {
        stopReason = try MessagesCodec.stopReason(
          in: event.root.member("delta") ?? event.root, hasToolCalls: hasToolCalls)
      } catch {
        throw .provider(error.error)
      }
    case "message_stop":
      stopReason = stopReason ?? (hasToolCalls ? .toolUse : .endTurn)
      finish(into: &events)
    default: break
    }
  }

  mutating func finish(into events: inout [ModelEvent]) {
    guard let stopReason else { return }
    endBlock(into: &events)
    events.append(.stop(stopReason))
  }

  private mutating func start(_ block: Block, into events: inout [ModelEvent]) {
    open = block
    events.append(.partStart(block.part.kind))
    // The input in the start of a tool call counts only if no deltas follow.
    if block.part.kind.isToolCall { hasToolCalls = true } else { flushText(into: &events) }
  }

  private mutating func add(_ event: MessagesEvent, into events: inout [ModelEvent])
    throws(StreamDecodingError)
  {
    if let fragment = event.delta.map({ RawText($0) }), !fragment.isEmpty {
      open?.part.text = RawText()
      events.append(.delta(fragment))
    }
    guard let fragment = event.root.member("delta")?.member("signature")?.string,
      let signature = open?.part.signature
    else { return }
    guard signature.value.utf8.count + fragment.utf8.count <= Self.maximumSignatureBytes else {
      throw .overflow("a signature is longer than \(Self.maximumSignatureBytes) bytes")
    }
    open?.part.signature = ReasoningSignature(signature.kind, signature.value + fragment)
  }

  private mutating func flushText(into events: inout [ModelEvent]) {
    guard let text = open?.part.text, !text.isEmpty else { return }
    events.append(.delta(text))
    open?.part.text = RawText()
  }

  private mutating func endBlock(into events: inout [ModelEvent]) {
    flushText(into: &events)
    if let block = open.take() { events.append(.partEnd(block.part.signature)) }
  }
}
