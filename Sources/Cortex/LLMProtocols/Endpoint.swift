/// The API family of a request. The raw values are metric labels.
package enum Endpoint: String, CaseIterable, Sendable {
  case chat
  case messages
  case responses
  case embeddings
  case images
  case audio
  case models
  case realtime
  /// Anything else under `/v1/`.
  case other

  /// - Parameter path: The path after `/v1/`.
  package init(path: String) {
    self =
      switch path {
      case "chat/completions": .chat
      case "messages", "messages/count_tokens": .messages
      case "responses": .responses
      case "embeddings": .embeddings
      case "models": .models
      case "realtime": .realtime
      case _ where path.hasPrefix("images/"): .images
      case _ where path.hasPrefix("audio/"): .audio
      case _ where path.hasPrefix("models/"): .models
      default: .other
      }
  }

  /// The value of OpenTelemetry's `gen_ai.operation.name`.
  package var operation: String {
    switch self {
    case .chat, .messages, .responses: "chat"
    case .embeddings: "embeddings"
    case .images, .audio, .realtime: "generate_content"
    case .models, .other: "other"
    }
  }

  /// Whether it is one of the three APIs that continue a conversation, and translate into each other.
  package var isConversation: Bool { [.chat, .messages, .responses].contains(self) }
}
