/// A response, or the way to get one for a client that must be kept waiting.
enum EventualResponse {
  case ready(Response)
  /// The client expects a stream, and needs keep-alives until the function has returned.
  case pendingStream(() async throws -> Response)
}
