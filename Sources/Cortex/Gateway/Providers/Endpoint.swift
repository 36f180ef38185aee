import NIOHTTP1

/// What is asked of a provider, for metrics and for what may be repeated.
enum Endpoint: String, CaseIterable, Sendable {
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

  /// - Parameter path: without `/v1/`.
  init(path: Substring) {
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

  /// The name of OpenTelemetry's conventions (`gen_ai.operation.name`).
  var operation: String {
    switch self {
    case .chat, .messages, .responses: "chat"
    case .embeddings: "embeddings"
    case .images, .audio, .realtime: "generate_content"
    case .models, .other: "other"
    }
  }

  /// Whether its streams are kept for clients that come back.
  var isResumable: Bool {
    switch self {
    case .chat, .messages, .responses: true
    default: false
    }
  }

  /// Whether another provider may be asked when one that may have worked on it gave no answer: what
  /// nobody saw costs tokens, but changes nothing.
  var isRepeatable: Bool {
    switch self {
    case .chat, .messages, .responses, .embeddings, .models: true
    case .images, .audio, .realtime, .other: false
    }
  }
}
