package import JSON

/// Translates a provider's response to a request that was translated from the client's API.
package struct Translation: Sendable {
  let provider: ModelAPI
  let context: ResponseContext
  /// Set if the provider ignores the request's `tool_choice`.
  var requiredCall: RequiredCall?

  /// The paths of the fields in the client's request that did not reach the provider.
  package var ignoredFields: [String] { context.request.ignoredFields }

  /// Whether the client expects an event stream. Some providers ignore the request's `stream`.
  package var isStreaming: Bool { context.request.isStreaming }

  /// Translates a response that was not streamed.
  ///
  /// - Returns: The JSON body for the client, and the usage that it reports.
  /// - Throws: The provider's error if `root` is one, or else status 502 if it is not a successful
  ///   response of the provider's API.
  package func translate(_ root: JSONNode) throws(APIError) -> ([UInt8], UsageMeter.Reading) {
    try translate(decode(root))
  }

  /// Translates a response that was not streamed into a whole event stream.
  package func translateToStream(_ root: JSONNode) throws(APIError) -> ([UInt8], UsageMeter.Reading)
  {
    var translator = makeStreamTranslator()
    let body = ServerSentEventEncoder.encode(translator.replay(try decode(root)))
    return (body, translator.meter.reading(promptTokens: context.promptTokens))
  }

  /// Translates a whole event stream into a JSON body.
  ///
  /// - Throws: Status 502 if the stream is malformed or incomplete, or reports a failure.
  package func translate(stream: [UInt8]) throws(APIError) -> ([UInt8], UsageMeter.Reading) {
    var parser = ServerSentEventParser()
    var decoder = provider.codec.makeStreamDecoder()
    var events: [ModelEvent] = []
    var hasStopped: Bool { if case .stop = events.last { true } else { false } }
    do {
      for case .event(let event) in try parser.parse(stream) where !hasStopped {
        try decoder.decode(event, into: &events)
      }
    } catch StreamDecodingError.provider(let error) {
      throw APIError(status: 502, error)
    } catch {
      throw .badGateway("The provider's stream cannot be translated.")
    }
    if !hasStopped { decoder.finish(into: &events) }
    guard hasStopped else { throw .badGateway("The provider's stream is incomplete.") }
    return try translate(ModelResponse(events))
  }

  /// OpenRouter and others send status 200 before they know the outcome.
  private func decode(_ root: JSONNode) throws(APIError) -> ModelResponse {
    if let error = ErrorObject(root) {
      throw APIError(status: error.isClientError ? 400 : 502, error)
    }
    return try provider.codec.decodeResponse(root)
  }

  private func translate(
    _ response: ModelResponse
  ) throws(APIError) -> ([UInt8], UsageMeter.Reading) {
    var response = response
    var meter = UsageMeter()
    var requiredCall = requiredCall
    for index in response.parts.indices {
      meter.observe(.delta(response.parts[index].text))
      if let kind = requiredCall?.start(response.parts[index].kind) {
        response.parts[index].kind = kind
      }
      requiredCall?.add(response.parts[index].text)
      response.parts[index].kind.ensureID()
      if var filter = makeFilter(for: response.parts[index].kind) {
        response.parts[index].text = filter.filter(response.parts[index].text)
        response.parts[index].text.append(filter.remainder)
      }
      if response.parts[index].kind.isToolCall, response.parts[index].text.isEmpty {
        response.parts[index].text = .emptyObject
      }
    }
    let reading =
      response.usage.map { UsageMeter.Reading(usage: $0, isEstimate: false) }
      ?? meter.reading(promptTokens: context.promptTokens)
    response.usage = reading.usage
    let reason = corrected(response.stopReason, given: reading)
    response.stopReason = try requiredCall?.finish(reason) ?? reason
    return (try context.request.api.codec.encode(response, for: context).encoded, reading)
  }

  /// Returns a translator for a streamed response.
  package func makeStreamTranslator() -> StreamTranslator {
    StreamTranslator(provider.codec.makeStreamDecoder(), for: self)
  }

  /// Returns a filter for a part that should be JSON, if the provider's API has no JSON mode.
  func makeFilter(for part: PartKind) -> JSONModeFilter? {
    guard provider == .messages, part == .text, case .jsonObject = context.request.outputFormat
    else { return nil }
    return JSONModeFilter()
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
