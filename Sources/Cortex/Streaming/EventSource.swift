package import LLMProtocols

/// Produces the server-sent events of one response.
package protocol EventSource: AnyObject {
  /// The tokens used so far; nil if the provider has ended its response without serving anything.
  var usage: UsageMeter.Reading? { get }

  /// Sends all events but the last ones, which must wait until the usage is charged.
  ///
  /// It runs in the request's task, so a client that disconnects cancels it.
  ///
  /// - Throws: `APIError` if the response failed before anything was sent, `HTTPServerError` if the
  ///   client cannot be written to, or `CancellationError`.
  func run(to client: StreamClient) async throws -> StreamEnd
}
