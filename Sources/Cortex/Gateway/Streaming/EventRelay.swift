import HTTPClient
import LLMProtocols

/// Relays a provider's events through a translator, each as soon as it arrives.
///
/// While the client keeps up, events go from the provider's socket to the client's within one turn
/// of the event loop. The task wakes only for the first event, for backpressure and at the end.
///
/// The synchronous steps are not inlined, because their variables would stay in the task's stack
/// for as long as the stream is open.
final class EventRelay<Translator: EventTranslator>: EventSource {
  private var reader: EventReader
  private var translator: Translator
  private let promptTokens: Int
  /// Translated events that the sink has yet to take.
  private var ready: [ServerSentEvent] = []
  /// The events that end the response. They wait until the usage is charged.
  private var last: [ServerSentEvent] = []
  private var failure: ErrorObject?

  /// - Parameter promptTokens: The estimate to use if the provider reports no usage.
  init(_ reply: ProviderReply, _ translator: Translator, promptTokens: Int) {
    reader = EventReader(reply)
    self.translator = translator
    self.promptTokens = promptTokens
  }

  var usage: UsageMeter.Reading {
    @inline(never) get { translator.usage(promptTokens: promptTokens) }
  }

  func run(
    to sink: inout some EventSink, willFinish: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError? {
    do {
      var (hasMore, hasEnded) = (true, false)
      while hasMore, !hasEnded {
        hasMore = try await reader.read { events in
          hasEnded = translate(events)
          guard try ready.isEmpty || sink.trySend(ready) else { return false }
          ready.removeAll(keepingCapacity: true)
          return !hasEnded
        }
        if !ready.isEmpty { try await sink.send(exchange(&ready, with: [])) }
      }
    } catch let error as APIError {
      failure = error.error
    }
    let reported = try conclude(isUnsent: sink.isUnsent)
    await willFinish(usage)
    if !last.isEmpty {
      if reported == nil { try await sink.send(last) } else { try await sink.send(failure: last) }
    }
    return reported
  }

  /// Translates events up to the final or a malformed one, and returns whether there was one.
  private func translate(_ events: [ServerSentEvent]) -> Bool {
    for event in events {
      let count = ready.count
      guard translator.translate(event, into: &ready) else {
        failure = .malformedStream
        return true
      }
      guard translator.isFinished else { continue }
      last = Array(ready[count...])
      ready.removeLast(last.count)
      return true
    }
    return false
  }

  /// Completes `last`, and returns the failure that it reports.
  ///
  /// - Throws: The failure, if it can still become the HTTP status.
  @inline(never)
  private func conclude(isUnsent: Bool) throws(APIError) -> APIError? {
    if translator.isFinished {
      reader.response.finish()
    } else if failure == nil, !translator.finish(into: &last) {
      failure = .truncatedStream
    }
    if let failure {
      if last.isEmpty, isUnsent { throw APIError(failure) }
      translator.fail(failure, into: &last)
      return APIError(failure)
    }
    // Use fixed texts instead of the provider's, because they end up in logs and metric labels.
    return translator.failure.map {
      APIError($0.isClientError ? .providerRejectedRequest : .providerError)
    }
  }
}
