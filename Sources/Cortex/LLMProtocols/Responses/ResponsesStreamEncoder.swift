import JSON

/// Encodes the event stream for a client of the Responses API
/// (https://platform.openai.com/docs/api-reference/responses-streaming).
///
/// The last event repeats the whole output, so the encoder keeps it; ``StreamTranslator`` limits
/// its size. An item is closed only when the next one starts or the response ends, because its
/// status depends on the stop reason.
struct ResponsesStreamEncoder: StreamEncoder {
  private var response: ResponsesOutput
  /// Whether the last item still needs its closing events.
  private var isItemOpen = false
  private var sequenceNumber = 0
  /// The model's response to a compaction, which is sent as one item at the end.
  private var summary = ModelResponse()

  init(context: ResponseContext) { response = ResponsesOutput(context: context) }

  mutating func start(into output: inout [ServerSentEvent]) {
    let started = response.responseInProgress
    output.append(event("response.created", ["response": started]))
    output.append(event("response.in_progress", ["response": started]))
  }

  mutating func encode(_ event: ModelEvent, into output: inout [ServerSentEvent]) {
    guard !response.context.request.isCompaction else { return summary.add(event) }
    switch event {
    case .partStart(let kind):
      closeItem(status: "completed", into: &output)
      openItem(kind, into: &output)
    case .delta(let text) where isItemOpen: append(text, into: &output)
    case .partEnd(let signature) where isItemOpen:
      response.items[index].signature = signature
    default: break
    }
  }

  mutating func finish(
    _ reason: StopReason, usage: TokenUsage, into output: inout [ServerSentEvent]
  ) {
    if response.context.request.isCompaction {
      summary.stopReason = reason
      do {
        let item = try Compaction.item(for: summary, id: response.context.id)
        response.compaction = item
        output.append(event("response.output_item.added", ["output_index": 0, "item": item]))
        output.append(event("response.output_item.done", ["output_index": 0, "item": item]))
      } catch {
        return fail(error.error, into: &output)
      }
    }
    let status = response.incompleteReason(reason) == nil ? "completed" : "incomplete"
    closeItem(status: status, into: &output)
    let final = response.response(stoppedBy: reason, usage: usage)
    output.append(event("response.\(status)", ["response": final]))
  }

  /// Sends the error twice. OpenAI's SDKs raise it only from an event with an `error` member, and
  /// Codex reads it only from `response.failed`.
  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    if sequenceNumber == 0 { start(into: &output) }
    if isItemOpen { response.items.removeLast() }
    let message = JSONValue.string(error.message)
    let code = JSONValue.string(error.code ?? error.type)
    let param = error.param.map(JSONValue.string) ?? .null
    let object: JSONValue = [
      "type": .string(error.type), "code": code, "message": message, "param": param,
    ]
    output.append(
      event("error", ["code": code, "message": message, "param": param, "error": object]))
    output.append(event("response.failed", ["response": response.response(failedWith: error)]))
  }

  // MARK: Items

  /// The position of the last item.
  private var index: Int { response.items.count - 1 }

  private mutating func openItem(_ kind: PartKind, into output: inout [ServerSentEvent]) {
    let item = response.makeItem(kind)
    response.items.append(item)
    isItemOpen = true
    let added = event(
      "response.output_item.added",
      ["output_index": JSONValue(index), "item": item.encoded(status: "in_progress")])
    output.append(added)
    if kind == .text || kind == .refusal {
      output.append(itemEvent("response.content_part.added", "part", item.part))
    }
  }

  private mutating func append(_ text: RawText, into output: inout [ServerSentEvent]) {
    switch response.items[index].kind {
    case .text: output.append(delta("response.output_text.delta", text))
    case .refusal: output.append(delta("response.refusal.delta", text))
    case .reasoning:
      if response.items[index].text.isEmpty {
        let part = response.items[index].part
        output.append(itemEvent("response.reasoning_summary_part.added", "part", part))
      }
      output.append(delta("response.reasoning_summary_text.delta", text))
    // Their input is only known once the arguments are complete.
    case .call(_, let tool) where tool.isCustom || tool.isToolSearch: break
    case .call: output.append(delta("response.function_call_arguments.delta", text))
    }
    response.items[index].text.append(text)
  }

  private mutating func closeItem(status: String, into output: inout [ServerSentEvent]) {
    guard isItemOpen else { return }
    isItemOpen = false
    let item = response.items[index]
    let encoded = item.encoded(status: status)
    let text = JSONValue.string(item.text.decoded)
    switch item.kind {
    case .text:
      output.append(itemEvent("response.output_text.done", "text", text))
      output.append(itemEvent("response.content_part.done", "part", item.part))
    case .refusal:
      output.append(itemEvent("response.refusal.done", "refusal", text))
      output.append(itemEvent("response.content_part.done", "part", item.part))
    case .reasoning where item.text.isEmpty: break
    case .reasoning:
      output.append(itemEvent("response.reasoning_summary_text.done", "text", text))
      output.append(itemEvent("response.reasoning_summary_part.done", "part", item.part))
    case .call(_, let tool) where tool.isToolSearch: break
    case .call(_, let tool) where tool.isCustom:
      let input = item.customInput
      output.append(delta("response.custom_tool_call_input.delta", RawText(input)))
      output.append(itemEvent("response.custom_tool_call_input.done", "input", .string(input)))
    case .call:
      output.append(itemEvent("response.function_call_arguments.done", "arguments", text))
    }
    output.append(
      event("response.output_item.done", ["output_index": JSONValue(index), "item": encoded]))
  }

  // MARK: Events

  private mutating func delta(_ type: String, _ text: RawText) -> ServerSentEvent {
    itemEvent(type) { $0.field("delta", text) }
  }

  private mutating func itemEvent(
    _ type: String, _ name: String, _ value: JSONValue
  ) -> ServerSentEvent {
    itemEvent(type) { $0.field(name, json: value) }
  }

  /// Returns an event about the content of the last item.
  private mutating func itemEvent(
    _ type: String, body: (inout JSONWriter) -> Void
  ) -> ServerSentEvent {
    let index = index
    let item = response.items[index]
    return event(type) { writer in
      writer.field("item_id", item.id)
      writer.field("output_index", index)
      switch item.kind {
      case .text, .refusal: writer.field("content_index", 0)
      case .reasoning: writer.field("summary_index", 0)
      // Older SDKs require the name in the last event.
      case .call(_, let tool): if type.hasSuffix(".done") { writer.field("name", tool.name) }
      }
      body(&writer)
      if type.hasPrefix("response.output_text") { writer.array("logprobs") { _ in } }
    }
  }

  private mutating func event(
    _ type: String, _ members: KeyValuePairs<String, JSONValue>
  ) -> ServerSentEvent {
    event(type) { writer in
      for (name, value) in members { writer.field(name, json: value) }
    }
  }

  private mutating func event(_ type: String, body: (inout JSONWriter) -> Void) -> ServerSentEvent {
    var writer = JSONWriter(reserving: 256)
    writer.beginObject()
    writer.field("type", type)
    writer.field("sequence_number", sequenceNumber)
    body(&writer)
    writer.endObject()
    sequenceNumber += 1
    return ServerSentEvent(name: type, data: writer.bytes)
  }
}
