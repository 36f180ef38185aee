/// One of the HTTP APIs through which a client can request a response from a language model.
package enum ModelAPI: String, CaseIterable, Decodable, Sendable {
  /// OpenAI's Chat Completions (https://platform.openai.com/docs/api-reference/chat).
  case chat
  /// OpenAI's Responses (https://platform.openai.com/docs/api-reference/responses).
  case responses
  /// Anthropic's Messages (https://platform.claude.com/docs/en/api/messages).
  case messages

  /// The path after `/v1/`.
  package var path: String { self == .chat ? "chat/completions" : rawValue }

  /// The path of the request's field with the reasoning effort.
  package var effortField: String {
    switch self {
    case .chat: "reasoning_effort"
    case .responses: "reasoning.effort"
    case .messages: "output_config.effort"
    }
  }

  /// The request's fields that limit the output.
  package var limitFields: [String] {
    switch self {
    case .chat: ["max_tokens", "max_completion_tokens"]
    case .responses: ["max_output_tokens"]
    case .messages: ["max_tokens"]
    }
  }

  /// The name in error messages.
  package var title: String {
    switch self {
    case .chat: "Chat Completions"
    case .responses: "Responses"
    case .messages: "Messages"
    }
  }
}
