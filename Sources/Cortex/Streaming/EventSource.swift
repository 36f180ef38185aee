import Accounting
package import LLMProtocols

/// Produces the server-sent events of one response.
package protocol EventSource: AnyObject {
  /// The tokens used so far.
  var usage: UsageMeter.Reading { get }

  /// Sends all events, ending with an error event if the response fails. Stops on cancellation.
  ///
  /// - Parameter willFinish: Called with the final usage, before the last events are sent.
  /// - Returns: The failure that the client was told about, or `nil` if the response is complete.
  /// - Throws: `APIError` if the response failed before anything was sent, the sink's error, or
  ///   `CancellationError`.
  func run(
    to sink: inout some EventSink, willFinish: (UsageMeter.Reading) async -> Void
  ) async throws -> APIError?
}

extension EventSource {
  /// Sends all events, and settles their usage before the last one.
  ///
  /// - Parameter tracker: `nil` if the request is free.
  func run(to sink: some EventSink, charging tracker: UsageTracker?) async throws -> APIError? {
    var sink = FirstEventObserver(sink: sink, tracker: tracker)
    defer { tracker?.recordUsage(usage) }
    do {
      let failure = try await run(to: &sink) { await tracker?.settle($0) }
      if let failure { tracker?.recordFailure(failure) }
      return failure
    } catch {
      tracker?.recordFailure(error)
      throw error
    }
  }
}
