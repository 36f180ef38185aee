import LLMProtocols

/// Converts a provider's events into the client's, and counts their tokens.
protocol EventTranslator: Sendable {
  /// Whether the stream's final event has been produced.
  var isFinished: Bool { get }

  /// The error event from the provider that was passed on to the client, if any.
  var failure: ErrorObject? { get }

  /// Appends any number of client events for one provider event.
  ///
  /// - Returns: `false` if the event is malformed.
  mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent]) -> Bool

  /// Handles the end of the provider's body.
  ///
  /// - Returns: Whether the response is complete. If not, the caller calls `fail(_:into:)`.
  mutating func finish(into output: inout [ServerSentEvent]) -> Bool

  /// Appends the error event that ends the stream, unless it has already ended.
  mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent])

  /// The usage so far, as the provider reported it or else estimated.
  func usage(promptTokens: Int) -> UsageMeter.Reading
}

/// How a stream stands after some of its events.
enum TranslationProgress {
  case open
  case malformed
  /// The output from this index on ends the response.
  case finished(from: Int)
}

extension EventTranslator {
  /// Translates events up to the final or a malformed one.
  ///
  /// Asking an `any EventTranslator` for ``isFinished`` after each event would copy all of its state.
  mutating func translate(all events: [ServerSentEvent], into output: inout [ServerSentEvent])
    -> TranslationProgress
  {
    for event in events {
      let count = output.count
      guard translate(event, into: &output) else { return .malformed }
      if isFinished { return .finished(from: count) }
    }
    return .open
  }
}

extension StreamTranslator: EventTranslator {
  func usage(promptTokens: Int) -> UsageMeter.Reading { meter.reading(promptTokens: promptTokens) }
}
