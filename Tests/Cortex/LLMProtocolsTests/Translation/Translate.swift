import JSON
import Testing

@testable import LLMProtocols

/// Translates a client's request for a provider of another API.
func translate(
  _ body: [UInt8], from client: ModelAPI = .messages, to provider: ModelAPI = .chat,
  model: String? = nil, limits: RequestLimits = RequestLimits()
) throws -> (body: JSONValue, translation: Translation) {
  let request = try GenerationRequest(parsing: body, as: client, limits: limits)
  let (translated, translation) = try request.translatedBody(
    to: provider, model: model,
    identity: ResponseIdentity(id: "1", model: request.model, created: 7))
  return (try JSONValue(parsing: translated.bytes), translation)
}

extension Translation {
  /// The translation for a Messages client of a Chat Completions provider.
  static func messagesFromChat(thinking: Bool = false) -> Translation {
    var request = ModelRequest(api: .messages)
    request.model = "claude"
    request.stopSequences = ["END"]
    request.reasoningDisplay = thinking ? .shown : .disabled
    return Translation(
      provider: .chat,
      context: ResponseContext(id: "1", created: 7, promptTokens: 50, request: request))
  }

  func response(to body: [UInt8]) throws -> JSONValue {
    try JSONValue(parsing: translate(JSONDocument(parsing: body).root).0)
  }
}

extension StreamTranslator {
  /// Returns the client's events for one provider event, and fails the stream as the gateway does.
  mutating func events(for data: [UInt8]) -> [ServerSentEvent] {
    var output: [ServerSentEvent] = []
    if !translate(ServerSentEvent(data: data), into: &output) { fail(Self.broken, into: &output) }
    return output
  }

  mutating func lastEvents() -> [ServerSentEvent] {
    var output: [ServerSentEvent] = []
    if !finish(into: &output) { fail(Self.broken, into: &output) }
    return output
  }

  private static let broken = APIError.badGateway("The stream is broken.").error
}
