import JSON

/// Converts between the Chat Completions API and the common model.
struct ChatCodec: Codec {
  func decodeRequest(_ body: RequestField, limits: RequestLimits) throws(APIError) -> ModelRequest {
    try ChatRequestDecoder(body: body, limits: limits).decode()
  }

  func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue {
    try ChatRequestEncoder.encode(&request)
  }

  func makeStreamEncoder(for context: ResponseContext) -> any StreamEncoder {
    ChatStreamEncoder(context)
  }

  func makeStreamDecoder() -> any StreamDecoder { ChatStreamDecoder() }

  /// A complete message is decoded like a stream with a single delta.
  func decodeResponse(_ root: JSONNode) throws(APIError) -> ModelResponse {
    let completion = ChatCompletionChunk(root)
    guard let choice = completion.choices.first(where: { $0.index == 0 }),
      let message = choice.node.member("message"), message.isObject
    else { throw .badGateway("The provider's response has no message.") }
    if let error = choice.error { throw APIError(status: 502, error) }
    var decoder = ChatStreamDecoder(limits: .init(waitingBytes: .max))
    var events: [ModelEvent] = []
    do {
      try decoder.decode(message: message, of: choice, into: &events)
    } catch {
      throw .badGateway("The provider's response has too many parts to be translated.")
    }
    var response = ModelResponse(events)
    response.usage = completion.usage
    return response
  }

  func encode(_ response: ModelResponse, for context: ResponseContext) -> JSONValue {
    var (content, refusal, reasoning) = ("", "", "")
    var calls: [JSONValue] = []
    var details: [JSONValue] = []
    for part in response.parts {
      let text = part.text.decoded
      switch part.kind {
      case .text: content += text
      case .refusal: refusal += text
      case .reasoning:
        reasoning += text
        if let signature = part.signature {
          details.append(Self.reasoningDetail(text, signature, index: details.count))
        }
      case .toolCall(let id, let name):
        let name = context.clientName(ofTool: name).name
        calls.append(.object(Self.toolCall(id: id.carried, name: name, arguments: .string(text))))
      }
    }
    let message = JSONValue.compact([
      "role": "assistant",
      "content": content.isEmpty && !(calls.isEmpty && refusal.isEmpty) ? .null : .string(content),
      "refusal": refusal.isEmpty ? .null : .string(refusal),
      "reasoning_content": reasoning.isEmpty ? nil : .string(reasoning),
      "reasoning_details": details.isEmpty ? nil : .array(details),
      "tool_calls": calls.isEmpty ? nil : .array(calls),
    ])
    let reason = Self.finishReason(response.stopReason, hasRefusal: !refusal.isEmpty)
    return [
      "id": .string("chatcmpl-\(context.id)"), "object": "chat.completion",
      "created": JSONValue(context.created), "model": .string(context.request.model ?? ""),
      "choices": [
        ["index": 0, "message": message, "logprobs": .null, "finish_reason": .string(reason)]
      ],
      "usage": JSONValue(writing: (response.usage ?? TokenUsage()).write),
    ]
  }

  /// A refusal that the model worded itself ends with `stop`.
  static func finishReason(_ reason: StopReason, hasRefusal: Bool) -> String {
    switch reason {
    case .endTurn, .stopSequence: "stop"
    case .maximumTokens: "length"
    case .toolUse: "tool_calls"
    case .refusal: hasRefusal ? "stop" : "content_filter"
    }
  }

  static func toolCall(id: String, name: String, arguments: JSONValue) -> JSONObject {
    var call = JSONObject(reserving: 3)
    call["id"] = .string(id)
    call["type"] = "function"
    call["function"] = ["name": .string(name), "arguments": arguments]
    return call
  }

  /// Chat Completions has no field for signed reasoning. This is the format of OpenRouter's
  /// `reasoning_details` (https://openrouter.ai/docs/use-cases/reasoning-tokens).
  static func reasoningDetail(_ text: String, _ signature: ReasoningSignature, index: Int)
    -> JSONValue
  {
    [
      "index": JSONValue(index), "type": "reasoning.text", "text": .string(text),
      "signature": .string(signature.carried),
    ]
  }
}
