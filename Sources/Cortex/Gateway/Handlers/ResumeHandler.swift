import LLMProtocols
import NIOHTTP1

/// Serves the rest of a stream to a client that reconnects with `Last-Event-ID`.
struct ResumeHandler: Sendable {
  let streamer: EventStreamer

  /// Returns `nil` unless the request resumes a stream.
  func respond(to context: RequestContext) async throws -> Response? {
    guard let id = context.lastEventID else { return nil }
    if context.call.method == .POST {
      let isStreaming = try await context.parseBody { bytes, limits throws(APIError) in
        try PassthroughRequest(parsing: bytes, limits: limits).isStreaming
      }
      guard isStreaming else { return nil }
      context.body.release()
    }
    return streamer.resumedResponse(after: id, context: context)
  }
}
