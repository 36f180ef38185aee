import Core
import Logging

/// Counts each request and logs one line for it at debug level. Bodies are never logged.
struct AccessLogMiddleware: Middleware {
  let metrics: GatewayMetrics

  func handle(_ context: RequestContext, next: (RequestContext) async throws -> Void) async throws {
    metrics.requestBegan()
    defer {
      metrics.requestEnded(
        context.endpoint, status: context.writer.status,
        clientDisconnected: context.log.clientDisconnected)
      context.logger.debug("request", metadata: metadata(for: context))
    }
    try await next(context)
  }

  @inline(never)
  private func metadata(for context: RequestContext) -> Logger.Metadata {
    let entry = context.log
    var metadata: Logger.Metadata = [
      "request": "\(context.id)", "endpoint": "\(context.endpoint.rawValue)",
      "status": "\(context.writer.status ?? 0)",
      "seconds": "\((SystemTime().now - context.start) / .seconds(1))",
    ]
    if context.endpoint != .other { metadata["user"] = "\(entry.user)" }
    if let model = entry.model { metadata["model"] = "\(model.prefix(128))" }
    if let provider = entry.provider { metadata["provider"] = "\(provider)" }
    if let id = entry.providerRequestID { metadata["provider_request"] = "\(id.prefix(128))" }
    if let failure = entry.failure { metadata["failure"] = "\(failure)" }
    if entry.clientDisconnected { metadata["left"] = "true" }
    return metadata
  }
}

/// The fields of a request's log line that inner layers fill in.
final class AccessLogEntry {
  var user = Caller.anonymous.name
  /// The client's name for the model.
  var model: String?
  var provider: String?
  /// The provider's `x-request-id`, which its support asks for.
  var providerRequestID: String?
  var failure: String?
  /// Whether the client disconnected before the response was complete.
  var clientDisconnected = false
}
