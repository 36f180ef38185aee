import LLMProtocols
import NIOHTTP1
import Providers

/// Decides whether a stream is resumable, and serves the rest of one to a client that reconnects
/// with `Last-Event-ID`.
struct ResumeHandler: Sendable {
  let resumesByDefault: Bool

  /// Returns `nil` unless the request resumes a stream.
  func respond(to context: RequestContext) async throws -> Response? {
    guard context.endpoint.isResumable else { return nil }
    switch context.headers.first(name: "cortex-resumable")?.lowercased() {
    case nil: context.isResumable = resumesByDefault
    case "true": context.isResumable = true
    case "false": context.isResumable = false
    default: throw APIError.invalidRequest("Cortex-Resumable must be true or false.")
    }
    guard let id = context.lastEventID else { return nil }
    if context.call.method == .POST {
      let isStreaming = try await context.parseBody { bytes, limits throws(APIError) in
        try PassthroughRequest(parsing: bytes, limits: limits).isStreaming
      }
      guard isStreaming else { return nil }
    }
    return Response(headers: Response.eventHeaders, body: .resumedEvents(after: id))
  }
}
