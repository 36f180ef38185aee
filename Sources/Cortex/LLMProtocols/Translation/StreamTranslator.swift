/// Translates a provider's stream into the client's API, and counts its tokens.
///
/// Whatever the provider sends, the client gets a valid stream or one that ends with an error event.
package struct StreamTranslator: Sendable {
  /// Encoders keep the generated text, for example to repeat it in their last event.
  private static let maximumOutputBytes = 32 << 20
  /// What a part counts towards that limit besides its text.
  private static let partBytes = 1024

  /// Whether the last event has been produced. Further input is ignored.
  package private(set) var isFinished = false
  /// The error that ended the stream, if the provider reported it or exceeded a limit.
  package private(set) var failure: ErrorObject?
  package private(set) var meter = UsageMeter()

  private var decoder: any StreamDecoder
  private var encoder: any StreamEncoder
  private let translation: Translation
  private var hasStarted = false
  private var outputBytes = 0
  /// Whether the open part is a tool call that has no arguments so far.
  private var lacksArguments = false
  private var filter: JSONModeFilter?
  private var requiredCall: RequiredCall?

  init(_ decoder: any StreamDecoder, for translation: Translation) {
    self.translation = translation
    self.decoder = decoder
    requiredCall = translation.requiredCall
    encoder = translation.context.request.api.codec.makeStreamEncoder(for: translation.context)
  }

  /// Appends any number of client events for one provider event.
  ///
  /// - Returns: `false` if the event is malformed. The caller then calls ``fail(_:into:)``.
  package mutating func translate(_ event: ServerSentEvent, into output: inout [ServerSentEvent])
    -> Bool
  {
    guard !isFinished else { return true }
    var events: [ModelEvent] = []
    // A report includes the output of its own event, and counts even if that is a failure.
    defer { for case .usage(let usage) in events { meter.observe(.usage(usage)) } }
    do throws(StreamDecodingError) {
      try decoder.decode(event, into: &events)
      if !hasStarted { encoder.start(into: &output) }
      hasStarted = true
      encode(events, into: &output)
      guard outputBytes <= Self.maximumOutputBytes else {
        throw .overflow("it is longer than \(Self.maximumOutputBytes) bytes")
      }
    } catch {
      switch error {
      case .malformed: return false
      case .provider(let error): failure = error
      case .overflow(let reason):
        failure =
          APIError.badGateway("The provider's response cannot be translated: \(reason).").error
      }
      if let failure { fail(failure, into: &output) }
    }
    return true
  }

  /// Handles the end of the provider's body.
  ///
  /// - Returns: Whether the response is complete. If not, the caller calls ``fail(_:into:)``.
  package mutating func finish(into output: inout [ServerSentEvent]) -> Bool {
    guard hasStarted, !isFinished else { return isFinished }
    var events: [ModelEvent] = []
    decoder.finish(into: &events)
    encode(events, into: &output)
    return isFinished
  }

  /// Appends the error event that ends the stream, unless it has already ended.
  package mutating func fail(_ error: ErrorObject, into output: inout [ServerSentEvent]) {
    guard !isFinished else { return }
    isFinished = true
    encoder.fail(error, into: &output)
  }

  /// Returns the whole stream for a response that is already complete.
  mutating func replay(_ response: ModelResponse) -> [ServerSentEvent] {
    var events = response.parts.flatMap { part -> [ModelEvent] in
      [.partStart(part.kind)] + (part.text.isEmpty ? [] : [.delta(part.text)]) + [
        .partEnd(part.signature)
      ]
    }
    if let usage = response.usage { events.append(.usage(usage)) }
    var output: [ServerSentEvent] = []
    encoder.start(into: &output)
    encode(events + [.stop(response.stopReason)], into: &output)
    return output
  }

  private mutating func encode(_ events: [ModelEvent], into output: inout [ServerSentEvent]) {
    for event in events where !isFinished {
      meter.observe(event)
      switch event {
      case .partStart(let providerKind):
        var kind = requiredCall?.start(providerKind) ?? providerKind
        kind.ensureID()
        lacksArguments = kind.isToolCall
        filter = translation.makeFilter(for: kind)
        outputBytes += Self.partBytes
        if case .toolCall(let id, let name) = kind {
          outputBytes += id.carried.utf8.count + name.utf8.count
        }
        encoder.encode(.partStart(kind), into: &output)
      case .delta(let text):
        lacksArguments = false
        requiredCall?.add(text)
        outputBytes += text.bytes.count
        let kept = filter?.filter(text) ?? text
        if !kept.isEmpty { encoder.encode(.delta(kept), into: &output) }
      case .partEnd(let signature):
        if let text = filter?.remainder, !text.isEmpty {
          encoder.encode(.delta(text), into: &output)
        }
        if lacksArguments { encoder.encode(.delta(.emptyObject), into: &output) }
        outputBytes += signature?.value.utf8.count ?? 0
        encoder.encode(event, into: &output)
      case .stop(let reason):
        let reading = meter.reading(promptTokens: translation.context.promptTokens)
        let corrected = translation.corrected(reason, given: reading)
        do {
          let reason = try requiredCall?.finish(corrected) ?? corrected
          isFinished = true
          encoder.finish(reason, usage: reading.usage, into: &output)
        } catch {
          failure = error.error
          fail(error.error, into: &output)
        }
      case .usage: break
      }
    }
  }
}
