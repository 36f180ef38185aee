import JSON

/// Anthropic's `stop_reason`, translated from the `finish_reason` of a chat completion.
enum MessagesStopReason: Sendable, Hashable {
  case endTurn
  case maximumTokens
  case toolUse
  case refusal
  /// Only detectable if the server reports which sequence matched.
  case stopSequence(String)

  /// `choice` is the object that holds `finish_reason`. Some servers finish tool calls with `stop`;
  /// `hasTools` overrides that, because the client would otherwise not run them.
  init(
    _ finishReason: String?, choice: JSONNode?, hasTools: Bool, hasRefusal: Bool,
    stopSequences: [String]
  ) {
    switch finishReason {
    case "length": self = .maximumTokens
    case "content_filter": self = .refusal
    case _ where hasTools: self = .toolUse
    case _ where hasRefusal: self = .refusal
    default:
      // vLLM and SGLang.
      let matched = choice?.member("stop_reason")?.string ?? choice?.member("matched_stop")?.string
      if let matched, stopSequences.contains(matched) {
        self = .stopSequence(matched)
      } else {
        self = .endTurn
      }
    }
  }

  var name: String {
    switch self {
    case .endTurn: "end_turn"
    case .maximumTokens: "max_tokens"
    case .toolUse: "tool_use"
    case .refusal: "refusal"
    case .stopSequence: "stop_sequence"
    }
  }

  /// Writes the fields shared by a complete message and a stream's `message_delta`.
  func write(to writer: inout JSONWriter) {
    writer.field("stop_reason", name)
    if case .stopSequence(let text) = self {
      writer.field("stop_sequence", text)
    } else {
      writer.optionalField("stop_sequence", nil)
    }
    guard self == .refusal else { return }
    writer.object("stop_details") { details in
      details.field("type", "refusal")
      details.optionalField("category", nil)
      details.optionalField("explanation", nil)
    }
  }
}
