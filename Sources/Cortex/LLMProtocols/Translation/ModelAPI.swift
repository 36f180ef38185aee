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

  /// The name in error messages.
  package var title: String {
    switch self {
    case .chat: "Chat Completions"
    case .responses: "Responses"
    case .messages: "Messages"
    }
  }
}
