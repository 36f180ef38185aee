import JSON

/// Encodes a Chat Completions stream for a client.
struct ChatStreamEncoder: StreamEncoder {
  private let context: ResponseContext
  private let chunks: ChunkEncoder
  private var part = PartKind.text
  /// The text of the open reasoning part, which its signature covers.
  private var reasoning = RawText()
  private var callCount = 0
  private var signatureCount = 0
  private var hasRefusal = false

  init(_ context: ResponseContext) {
    self.context = context
    chunks = ChunkEncoder(
      id: "chatcmpl-\(context.id)", model: context.request.model ?? "", created: context.created,
      includesUsage: context.request.includesUsage)
  }

  func start(into output: inout [ServerSentEvent]) {
    output.append(ServerSentEvent(data: chunks.role()))
  }

  mutating func encode(_ event: ModelEvent, into output: inout [ServerSentEvent]) {
    switch event {
    case .partStart(let kind):
      part = kind
      reasoning = RawText()
      guard case .toolCall(let id, let name) = kind else { return }
      var call = ChatCodec.toolCall(
        id: id.carried, name: context.clientName(ofTool: name).name, arguments: "")
      call["index"] = JSONValue(callCount)
      callCount += 1
      output.append(chunk("tool_calls", [.object(call)]))
    case .delta(let text):
      if part == .reasoning { reasoning.append(text) }
      if part == .refusal { hasRefusal = true }
      output.append(ServerSentEvent(data: chunks.delta { write(text, to: &$0) }))
    case .partEnd(let signature?):
      let detail = ChatCodec.reasoningDetail(reasoning.decoded, signature, index: signatureCount)
      signatureCount += 1
      output.append(chunk("reasoning_details", [detail]))
    case .partEnd(nil), .usage, .stop: break
    }
  }

  func finish(_ reason: StopReason, usage: TokenUsage, into output: inout [ServerSentEvent]) {
    let finishReason = ChatCodec.finishReason(reason, hasRefusal: hasRefusal)
    output.append(ServerSentEvent(data: chunks.delta(finishReason: finishReason) { _ in }))
    if chunks.includesUsage { output.append(ServerSentEvent(data: chunks.usage(usage))) }
    output.append(ServerSentEvent(data: ChunkEncoder.done))
  }

  func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    output.append(ServerSentEvent(data: error.encoded))
  }

  private func write(_ text: RawText, to delta: inout JSONWriter) {
    switch part {
    case .text: delta.field("content", text)
    case .refusal: delta.field("refusal", text)
    case .reasoning: delta.field("reasoning_content", text)
    case .toolCall:
      delta.array("tool_calls") { calls in
        calls.object { call in
          call.field("index", callCount - 1)
          call.object("function") { $0.field("arguments", text) }
        }
      }
    }
  }

  private func chunk(_ name: String, _ value: JSONValue) -> ServerSentEvent {
    ServerSentEvent(data: chunks.delta { $0.field(name, json: value) })
  }
}
