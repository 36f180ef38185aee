import JSON

/// Encodes a Messages stream for a client.
///
/// The events are `message_start`, any number of blocks, `message_delta` and `message_stop`. A block
/// is `content_block_start`, any number of `content_block_delta`, and `content_block_stop`. On
/// failure, an `error` event replaces the rest.
struct MessagesStreamEncoder: StreamEncoder {
  private let context: ResponseContext
  /// The current part. It has text only while that is withheld from the client.
  private var part = ModelResponse.Part(kind: .text)
  private var isBlockOpen = false
  /// The index of the open block, or else of the next one.
  private var index = 0

  init(_ context: ResponseContext) { self.context = context }

  /// The input tokens here are an estimate. The final `message_delta` overrides them.
  func start(into output: inout [ServerSentEvent]) {
    var message = MessagesCodec.message(
      [], usage: TokenUsage(input: context.promptTokens), for: context)
    message["stop_reason"] = .null
    message["stop_sequence"] = .null
    output.append(Self.event("message_start", ["message": .object(message)]))
  }

  mutating func encode(_ event: ModelEvent, into output: inout [ServerSentEvent]) {
    switch event {
    case .partStart(let kind):
      part = ModelResponse.Part(kind: kind)
      // Reasoning opens with its first delta, because without text it becomes another block type.
      if kind != .reasoning { open(MessagesCodec.block(part, for: context), into: &output) }
    case .delta(let text) where part.kind != .reasoning: output.append(delta(text))
    case .delta(let text) where context.request.reasoningDisplay != .shown: part.text.append(text)
    case .delta(let text):
      if !isBlockOpen {
        open(["type": "thinking", "thinking": "", "signature": ""], into: &output)
      }
      output.append(delta(text))
    case .partEnd(let signature): endPart(signature, into: &output)
    case .usage, .stop: break
    }
  }

  func finish(_ reason: StopReason, usage: TokenUsage, into output: inout [ServerSentEvent]) {
    let delta = MessagesCodec.stopFields(reason, for: context)
    let members: JSONValue = ["delta": .object(delta), "usage": MessagesCodec.encode(usage)]
    output += [Self.event("message_delta", members), Self.event("message_stop", [:])]
  }

  func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    output.append(ServerSentEvent(name: "error", data: MessagesError(error).encoded()))
  }

  private mutating func open(_ block: JSONValue?, into output: inout [ServerSentEvent]) {
    guard let block else { return }
    isBlockOpen = true
    output.append(
      Self.event("content_block_start", ["index": JSONValue(index), "content_block": block]))
  }

  private mutating func endPart(
    _ signature: ReasoningSignature?, into output: inout [ServerSentEvent]
  ) {
    var carried = signature.map { JSONValue.string($0.carried) }
    if !isBlockOpen {
      part.signature = signature
      var block = MessagesCodec.block(part, for: context)
      // Clients take the signature of a thinking block from its delta.
      carried = block?["signature"]
      if carried != nil { block?["signature"] = "" }
      open(block, into: &output)
    }
    guard isBlockOpen else { return }
    if let carried {
      let delta: JSONValue = ["type": "signature_delta", "signature": carried]
      output.append(Self.event("content_block_delta", ["index": JSONValue(index), "delta": delta]))
    }
    output.append(Self.event("content_block_stop", ["index": JSONValue(index)]))
    isBlockOpen = false
    index += 1
  }

  private func delta(_ text: RawText) -> ServerSentEvent {
    let (type, name) =
      switch part.kind {
      case .text, .refusal: ("text_delta", "text")
      case .reasoning: ("thinking_delta", "thinking")
      case .toolCall: ("input_json_delta", "partial_json")
      }
    var writer = JSONWriter(reserving: text.bytes.count + 128)
    writer.object { event in
      event.field("type", "content_block_delta")
      event.field("index", index)
      event.object("delta") { delta in
        delta.field("type", type)
        delta.field(name, text)
      }
    }
    return ServerSentEvent(name: "content_block_delta", data: writer.bytes)
  }

  private static func event(_ type: String, _ members: JSONValue) -> ServerSentEvent {
    var object = JSONObject()
    object["type"] = .string(type)
    let data = JSONValue.object(object.adding(members.object ?? JSONObject())).encoded
    return ServerSentEvent(name: type, data: data)
  }
}
