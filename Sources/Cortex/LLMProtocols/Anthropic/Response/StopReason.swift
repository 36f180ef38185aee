import JSON

/// Why an answer ended, in Anthropic's words.
enum StopReason: Sendable, Hashable {
  case endTurn
  case maximumTokens
  case toolUse
  case refusal
  /// Only servers that say which sequence it was can tell this from an ordinary end.
  case stopSequence(String)

  /// - Parameters:
  ///   - choice: the object with the `finish_reason`.
  ///   - hasTools: whether the answer has calls of tools. Some servers finish those with `stop`, and
  ///     a client that is told so would not run them.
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

  /// Writes the members that a message and its last delta have in common.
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
