import LLMProtocols

/// Produces the server-sent events of one response.
protocol EventSource: SendableMetatype {
  /// The tokens used so far.
  var usage: UsageMeter.Reading { get }

  /// Sends all events, ending with an error event if the response fails. Stops on cancellation.
  ///
  /// - Parameter willFinish: Called with the final usage, before the last events are sent.
  /// - Returns: The failure that the client was told about, or `nil` if the response is complete.
  /// - Throws: `APIError` if the response failed before anything was sent, the sink's error, or
  ///   `CancellationError`.
  mutating func run(
    to sink: inout some EventSink, willFinish: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError?
}
