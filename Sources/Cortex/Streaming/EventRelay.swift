import HTTPClient
package import LLMProtocols
package import Providers

/// Relays a provider's events through a translator, each as soon as it arrives.
///
/// While the client keeps up, events go from the provider's socket to the client's within one turn
/// of the event loop. The task wakes only for backpressure and at the end.
///
/// A client that disconnects cancels the task, which ends the relay after `ProviderCall.readOnTime`.
package final class EventRelay: EventSource {
  private var reader: EventReader
  private var translator: any EventTranslator
  private let promptTokens: Int
  private let ids: IssuedIDs?
  /// Translated events that the client has yet to take.
  private var ready: [ServerSentEvent] = []
  /// The events that end the response. They wait until the usage is charged.
  private var last: [ServerSentEvent] = []
  private var failure: ErrorObject?
  /// Whether the provider has completed the response or failed.
  private var isOver = false

  /// - Parameters:
  ///   - reply: A response with server-sent events.
  ///   - endpoint: The client's endpoint.
  ///   - includesUsage: Whether a client of Chat Completions has asked for the usage.
  ///   - promptTokens: The estimate to use if the provider reports no usage.
  ///   - ids: Records the IDs in the events, if they need an owner.
  package init(
    _ reply: ProviderReply, endpoint: Endpoint, includesUsage: Bool, promptTokens: Int,
    ids: IssuedIDs?
  ) {
    self.ids = ids
    reader = EventReader(reply)
    self.promptTokens = promptTokens
    if let translation = reply.translation {
      translator = translation.makeStreamTranslator()
      return
    }
    translator =
      switch endpoint {
      case .chat: ChatEventForwarder(hidesUsage: !includesUsage)
      case .responses: ResponsesEventForwarder(repairs: reply.repairsResponsesEvents)
      case .messages: MessagesEventForwarder()
      default: PassthroughEventForwarder(for: endpoint)
      }
  }

  package var usage: UsageMeter.Reading? {
    let reading = translator.usage(promptTokens: promptTokens)
    return reading.isServed || !isOver ? reading : nil
  }

  package func run(to client: StreamClient) async throws -> StreamEnd {
    do {
      var hasMore = true
      var hasEnded = false
      while hasMore, !hasEnded {
        hasMore = try await reader.read { events in
          hasEnded = translate(events)
          for event in ready { ids?.scan(event.data) }
          if ids?.needsSaving == true { return false }
          guard ready.isEmpty || (try? client.trySend(ready)) != false else { return false }
          ready.removeAll(keepingCapacity: true)
          return !hasEnded
        }
        await ids?.save()
        if !ready.isEmpty { try? await client.send(exchange(&ready, with: [])) }
      }
    } catch let error as APIError {
      failure = error.error
    }
    isOver = true
    let reported = try conclude(isUnsent: client.isUnsent)
    for event in last { ids?.scan(event.data) }
    await ids?.save()
    return StreamEnd(last, failure: reported)
  }

  /// Translates events up to the final or a malformed one, and returns whether there was one.
  private func translate(_ events: [ServerSentEvent]) -> Bool {
    switch translator.translate(all: events, into: &ready) {
    case .open: return false
    case .malformed: failure = .malformedStream
    case .finished(let start):
      last = Array(ready[start...])
      ready.removeLast(last.count)
    }
    return true
  }

  /// Completes `last`, and returns the failure that it reports.
  ///
  /// - Throws: The failure, if it can still become the HTTP status.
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
