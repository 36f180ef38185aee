package import LLMProtocols

/// The events that end a streamed response.
package struct StreamEnd {
  let events: [ServerSentEvent]
  /// The failure that the events report, or `nil` if the response is complete.
  package let failure: APIError?

  package init(_ events: [ServerSentEvent], failure: APIError? = nil) {
    self.events = events
    self.failure = failure
  }
}
