import HTTPClient
import LLMProtocols

/// Relays a provider's events through a translator, each as soon as it arrives.
struct EventRelay<Translator: EventTranslator>: EventSource {
  private var reader: EventReader
  private var translator: Translator
  private let promptTokens: Int

  /// - Parameter promptTokens: The estimate to use if the provider reports no usage.
  init(_ reply: ProviderReply, _ translator: Translator, promptTokens: Int) {
    reader = EventReader(reply)
    self.translator = translator
    self.promptTokens = promptTokens
  }

  var usage: UsageMeter.Reading { translator.usage(promptTokens: promptTokens) }

  mutating func run(
    to sink: inout some EventSink, willFinish: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError? {
    var events: [ServerSentEvent] = []
    var failure: ErrorObject?
    do {
      while let batch = try await reader.next() {
        for event in batch {
          guard translator.translate(event, into: &events) else { throw APIError(.malformedStream) }
        }
        if translator.isFinished { break }
        if !events.isEmpty { try await sink.send(events) }
        events.removeAll(keepingCapacity: true)
      }
    } catch let error as APIError {
      failure = error.error
    }
    if translator.isFinished {
      reader.response.finish()
    } else if failure == nil, !translator.finish(into: &events) {
      failure = .truncatedStream
    }
    if let failure {
      if events.isEmpty, sink.isUnsent { throw APIError(failure) }
      translator.fail(failure, into: &events)
    }
    await willFinish(usage)
    // Use fixed texts instead of the provider's, because they end up in logs and metric labels.
    let reported: ErrorObject? = translator.failure.map {
      $0.isClientError ? .providerRejectedRequest : .providerError
    }
    guard let failure = failure ?? reported else {
      if !events.isEmpty { try await sink.send(events) }
      return nil
    }
    if !events.isEmpty { try await sink.send(failure: events) }
    return APIError(failure)
  }
}
