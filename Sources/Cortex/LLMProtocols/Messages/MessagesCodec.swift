import Core
import JSON

/// Converts between Anthropic's Messages API and the common model.
struct MessagesCodec: Codec {
  func decodeRequest(_ body: RequestField, limits: RequestLimits) throws(APIError) -> ModelRequest {
    try MessagesRequestDecoder(body: body, limits: limits).decode()
  }

  func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue {
    try MessagesRequestEncoder.encode(&request)
  }

  func makeStreamEncoder(for context: ResponseContext) -> any StreamEncoder {
    MessagesStreamEncoder(context)
  }

  func makeStreamDecoder() -> any StreamDecoder { MessagesStreamDecoder() }

  func decodeResponse(_ root: JSONNode) throws(APIError) -> ModelResponse {
    guard let content = root.member("content"), content.isArray else {
      throw .badGateway("The provider's response is not a message.")
    }
    let parts = content.elements.compactMap(Self.part)
    let reason = try Self.stopReason(
      in: root, hasToolCalls: parts.contains(where: \.kind.isToolCall))
    return ModelResponse(parts: parts, stopReason: reason, usage: TokenUsage.find(in: root))
  }

  func encode(_ response: ModelResponse, for context: ResponseContext) -> JSONValue {
    let blocks = response.parts.compactMap { Self.block($0, for: context) }
    let message = Self.message(blocks, usage: response.usage ?? TokenUsage(), for: context)
    return .object(message.adding(Self.stopFields(response.stopReason, for: context)))
  }

  // MARK: From the provider

  /// Decodes a content block, or the start of one. Returns nil for those of the provider's own
  /// tools, which other APIs cannot represent.
  static func part(_ block: JSONNode) -> ModelResponse.Part? {
    func text(_ name: String) -> RawText { block.member(name).map { RawText($0) } ?? RawText() }
    switch block.member("type")?.string {
    case "text": return .init(kind: .text, text: text("text"))
    case "thinking":
      let signature = ReasoningSignature(.thinking, text("signature").decoded)
      return .init(kind: .reasoning, text: text("thinking"), signature: signature)
    case "redacted_thinking":
      return .init(kind: .reasoning, signature: ReasoningSignature(.redacted, text("data").decoded))
    case "tool_use":
      return .init(
        kind: .toolCall(id: ToolCallID(text("id").decoded), name: text("name").decoded),
        text: block.nonNullMember("input").map(RawText.init(json:)) ?? RawText())
    default: return nil
    }
  }

  /// Reads the stop reason of a message or of a stream's `message_delta`.
  ///
  /// - Throws: Status 502 for `schema_enforcement_failed` and for any unknown reason.
  static func stopReason(in node: JSONNode, hasToolCalls: Bool) throws(APIError) -> StopReason {
    switch node.member("stop_reason")?.string ?? "end_turn" {
    // The other APIs cannot continue a paused turn, so it counts as cut off.
    case "max_tokens", "model_context_window_exceeded", "pause_turn", "server_timeout",
      "compaction":
      return .maximumTokens
    case "refusal": return .refusal
    case "end_turn", "stop_sequence", "tool_use":
      if hasToolCalls { return .toolUse }
      return node.member("stop_sequence")?.string.map(StopReason.stopSequence) ?? .endTurn
    case let reason: throw APIError(status: 502, .unexpectedStop(reason))
    }
  }

  // MARK: For the client

  static func message(_ blocks: [JSONValue], usage: TokenUsage, for context: ResponseContext)
    -> JSONObject
  {
    var message = JSONObject()
    message["id"] = .string("msg_\(context.id)")
    message["type"] = "message"
    message["role"] = "assistant"
    message["model"] = .string(context.request.model ?? "")
    message["content"] = .array(blocks)
    message["usage"] = encode(usage)
    return message
  }

  /// Input tokens exclude cache reads and writes in this API.
  static func encode(_ usage: TokenUsage) -> JSONValue {
    let cached = min(usage.cachedInput, usage.input)
    let written = min(usage.cacheWrite, usage.input - cached)
    return .compact([
      "input_tokens": JSONValue(usage.input - cached - written),
      "cache_creation_input_tokens": JSONValue(written),
      "cache_read_input_tokens": JSONValue(cached),
      "output_tokens": JSONValue(usage.output),
      "output_tokens_details": usage.reasoning > 0
        ? ["thinking_tokens": JSONValue(usage.reasoning)] : nil,
    ])
  }

  /// Encodes a content block, or returns nil for reasoning that the client does not get.
  static func block(_ part: ModelResponse.Part, for context: ResponseContext) -> JSONValue? {
    let text = part.text.decoded
    switch part.kind {
    case .text, .refusal: return ["type": "text", "text": .string(text)]
    case .reasoning: return thinking(text, part.signature, context.request.reasoningDisplay)
    case .toolCall(let id, let name):
      return toolUse(id: id.carried, name: context.clientName(ofTool: name).name, arguments: text)
    }
  }

  /// Arguments that are not a JSON object are wrapped under `invalid_json`, so that the client's
  /// validation fails and tells the model, and the rest of the response survives.
  static func toolUse(id: String, name: String, arguments: String) -> JSONValue {
    let parsed = try? JSONValue(parsing: Array(arguments.utf8), limits: .init(bytes: 64 << 20))
    let input: JSONValue =
      if let parsed, parsed.object != nil {
        parsed
      } else {
        arguments.allSatisfy(\.isWhitespace) ? [:] : ["invalid_json": .string(arguments)]
      }
    return ["type": "tool_use", "id": .string(id), "name": .string(name), "input": input]
  }

  private static func thinking(
    _ text: String, _ signature: ReasoningSignature?, _ display: ModelRequest.ReasoningDisplay
  ) -> JSONValue? {
    // The provider needs extension fields back whether or not the client asked for thinking.
    if let signature, text.isEmpty, display != .disabled || signature.kind == .fields {
      return ["type": "redacted_thinking", "data": .string(signature.carried)]
    }
    guard !text.isEmpty, display != .disabled else { return nil }
    let isShown = display == .shown
    let signature = signature ?? (isShown ? nil : .init(.text, Base64URL.encode(text.utf8)))
    return [
      "type": "thinking", "thinking": .string(isShown ? text : ""),
      "signature": .string(signature?.carried ?? ""),
    ]
  }

  /// The fields shared by a complete message and a stream's `message_delta`.
  static func stopFields(_ reason: StopReason, for context: ResponseContext) -> JSONObject {
    var fields = JSONObject()
    fields["stop_reason"] = "end_turn"
    fields["stop_sequence"] = .null
    switch reason {
    case .maximumTokens: fields["stop_reason"] = "max_tokens"
    case .toolUse: fields["stop_reason"] = "tool_use"
    case .refusal:
      fields["stop_reason"] = "refusal"
      fields["stop_details"] = ["type": "refusal", "category": .null, "explanation": .null]
    // Servers also report their own end-of-text tokens as stop sequences.
    case .stopSequence(let text) where context.request.stopSequences.contains(text):
      fields["stop_reason"] = "stop_sequence"
      fields["stop_sequence"] = .string(text)
    case .endTurn, .stopSequence: break
    }
    return fields
  }
}
