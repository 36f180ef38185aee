/// One step of a model's response, independent of any API.
///
/// A response is a sequence of parts that never overlap, followed by `stop`. A part is `partStart`,
/// any number of `delta` and `partEnd`. `usage` can occur anywhere, and the last one counts.
enum ModelEvent: Sendable, Equatable {
  case partStart(PartKind)
  /// Text, reasoning, or a fragment of a tool call's JSON arguments. Never empty.
  case delta(RawText)
  /// Only reasoning has a signature.
  case partEnd(ReasoningSignature?)
  case usage(TokenUsage)
  case stop(StopReason)
}

/// The kind of a part of a model's response.
enum PartKind: Sendable, Equatable {
  case text
  case refusal
  case reasoning
  /// `name` is the name that the provider knows. `id.value` is empty if the provider sent none;
  /// encoders always receive one.
  case toolCall(id: ToolCallID, name: String)

  var isToolCall: Bool {
    if case .toolCall = self { true } else { false }
  }
}

/// Why a model stopped generating.
enum StopReason: Sendable, Equatable {
  case endTurn
  case maximumTokens
  case toolUse
  /// The model refused, or a content filter stopped it.
  case refusal
  case stopSequence(String)

  /// Reads a `finish_reason` of Chat Completions, under any server's name for it. Returns nil for a
  /// failure or an unknown reason.
  init?(chat reason: String) {
    switch reason.lowercased() {
    case "stop", "eos", "eos_token", "end_turn", "stop_sequence", "complete": self = .endTurn
    case "tool_calls", "function_call", "tool_use": self = .toolUse
    case "length", "model_length", "max_tokens": self = .maximumTokens
    case "content_filter", "refusal": self = .refusal
    default: return nil
    }
  }
}

extension ErrorObject {
  /// Reports a stop reason that is not known to mean success, so that no client runs the response's
  /// tool calls.
  static func unexpectedStop(_ reason: String) -> ErrorObject {
    let name = String(reason.unicodeScalars.prefix(64))
    return APIError.badGateway("The provider did not complete its response: \(name).").error
  }
}

/// A complete response of a model, independent of any API.
struct ModelResponse: Sendable {
  struct Part: Sendable {
    var kind: PartKind
    /// Text, reasoning, or a tool call's JSON arguments.
    var text = RawText()
    var signature: ReasoningSignature?
  }

  var parts: [Part] = []
  var stopReason = StopReason.endTurn
  /// Nil if the provider reported none. Encoders always receive one.
  var usage: TokenUsage?
}

extension ModelResponse {
  /// Assembles the events of a complete response.
  init(_ events: [ModelEvent]) {
    for event in events { add(event) }
  }

  mutating func add(_ event: ModelEvent) {
    switch event {
    case .partStart(let kind): parts.append(Part(kind: kind))
    case .delta(let text): parts[parts.count - 1].text.append(text)
    case .partEnd(let signature): parts[parts.count - 1].signature = signature
    case .usage(let total): usage = total
    case .stop(let reason): stopReason = reason
    }
  }
}
