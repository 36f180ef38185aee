package import JSON

/// Translates a provider's response to a request that was translated from the client's API.
package struct Translation: Sendable {
  let provider: ModelAPI
  let context: ResponseContext

  /// The paths of the fields in the client's request that did not reach the provider.
  package var ignoredFields: [String] { context.request.ignoredFields }

  /// Translates a response that was not streamed.
  ///
  /// - Returns: The body for the client, and the usage that it reports.
  /// - Throws: Status 502 if `root` is not a successful response of the provider's API.
  package func translate(_ root: JSONNode) throws(APIError) -> ([UInt8], UsageMeter.Reading) {
    var response = try provider.codec.decodeResponse(root)
    var meter = UsageMeter()
    for index in response.parts.indices {
      meter.observe(.delta(response.parts[index].text))
      response.parts[index].kind.ensureID()
      if response.parts[index].kind.isToolCall, response.parts[index].text.isEmpty {
        response.parts[index].text = .emptyObject
      }
    }
    let reading =
      response.usage.map { UsageMeter.Reading(usage: $0, isEstimate: false) }
      ?? meter.reading(promptTokens: context.promptTokens)
    response.usage = reading.usage
    response.stopReason = corrected(response.stopReason, given: reading)
    return (context.request.api.codec.encode(response, for: context).encoded, reading)
  }

  /// Returns a translator for a streamed response.
  package func makeStreamTranslator() -> StreamTranslator {
    StreamTranslator(provider.codec.makeStreamDecoder(), for: self)
  }

  /// llama-server and Ollama report a response as completed when `max_output_tokens` cut it off.
  func corrected(_ reason: StopReason, given reading: UsageMeter.Reading) -> StopReason {
    let isAtLimit =
      !reading.isEstimate && reading.usage.output == context.request.maximumOutputTokens
    return provider == .responses && isAtLimit ? .maximumTokens : reason
  }
}

extension ModelAPI {
  var codec: any Codec {
    switch self {
    case .chat: ChatCodec()
    case .responses: ResponsesCodec()
    case .messages: MessagesCodec()
    }
  }
}

extension PartKind {
  /// Gives a tool call an ID if the provider sent none.
  mutating func ensureID() {
    guard case .toolCall(var id, let name) = self, id.value.isEmpty else { return }
    id.value = "call_" + String(UInt128.random(in: .min ... .max), radix: 36)
    self = .toolCall(id: id, name: name)
  }
}

extension RawText {
  /// The arguments of a call without any. Clients parse them, and empty text is not valid JSON.
  static let emptyObject = RawText("{}")
}
