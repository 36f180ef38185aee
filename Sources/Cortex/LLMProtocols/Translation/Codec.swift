import JSON

/// Converts between one API and the common model: ``ModelRequest``, ``ModelResponse`` and
/// ``ModelEvent``.
protocol Codec: Sendable {
  // MARK: Towards the client

  /// - Throws: Status 400 with the path of the invalid or untranslatable field in `param`.
  func decodeRequest(_ body: RequestField, limits: RequestLimits) throws(APIError) -> ModelRequest

  /// - Throws: Status 502 if the response lacks what the client asked for.
  func encode(_ response: ModelResponse, for context: ResponseContext) throws(APIError) -> JSONValue

  func makeStreamEncoder(for context: ResponseContext) -> any StreamEncoder

  // MARK: Towards the provider

  /// Encodes a request, and adds whatever it leaves out to its `ignoredFields`.
  ///
  /// - Throws: Status 400 with the path of the client's field in `param`.
  func encode(_ request: inout ModelRequest) throws(APIError) -> JSONValue

  /// - Throws: Status 502 if the body is not a response of this API, or reports a failure.
  func decodeResponse(_ root: JSONNode) throws(APIError) -> ModelResponse

  func makeStreamDecoder() -> any StreamDecoder
}

/// The properties of a client's request that determine how its response is encoded.
struct ResponseContext: Sendable {
  /// Unique for the request, without a prefix such as `msg_`.
  var id: String
  /// Seconds since 1970.
  var created: Int
  /// The estimated prompt size, for providers that do not report usage.
  var promptTokens: Int
  /// The client's request without its messages. `model` is that of the response.
  var request: ModelRequest

  /// Returns the client's name for a tool that the provider called.
  func clientName(ofTool name: String) -> ToolName {
    request.tools.first { $0.name == name }?.clientName ?? ToolName(name)
  }
}

/// Turns a provider's server-sent events into ``ModelEvent``s in valid order, whatever it sends.
///
/// The stream is complete once the decoder has produced `stop`, after which it gets no more input.
protocol StreamDecoder: Sendable {
  mutating func decode(_ event: ServerSentEvent, into events: inout [ModelEvent])
    throws(StreamDecodingError)

  /// Handles the end of the body. A decoder whose response is complete nevertheless appends `stop`.
  mutating func finish(into events: inout [ModelEvent])
}

/// Why a provider's stream cannot be decoded further.
enum StreamDecodingError: Error, Equatable {
  case malformed
  /// The provider sent an error event.
  case provider(ErrorObject)
  /// The stream exceeded a limit, which the text describes.
  case overflow(String)
}

/// Turns ``ModelEvent``s into the server-sent events of the client's API.
///
/// The calls are `start`, any number of `encode`, and then `finish` or `fail`. `fail` can also come
/// first, or in the middle of a part.
protocol StreamEncoder: Sendable {
  mutating func start(into output: inout [ServerSentEvent])

  /// Encodes `partStart`, `delta` or `partEnd`, and ignores other events.
  mutating func encode(_ event: ModelEvent, into output: inout [ServerSentEvent])

  mutating func finish(
    _ reason: StopReason, usage: TokenUsage, into output: inout [ServerSentEvent])

  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent])
}
