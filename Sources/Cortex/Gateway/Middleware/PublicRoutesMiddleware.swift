import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import ServiceKit

/// Handles what needs no authentication: health checks, the OpenAPI document, unknown paths and
/// unsupported methods.
struct PublicRoutesMiddleware: Middleware {
  let readiness: Readiness

  func handle(_ context: RequestContext, next: (RequestContext) async throws -> Void) async throws {
    try checkMethod(context)
    if case .api = context.path { return try await next(context) }
    try await withTemporaryStack { try await context.writer.send(response(to: context)) }
  }

  private func response(to context: RequestContext) async throws(APIError) -> Response {
    switch context.path {
    case .openAPIDocument: return .json(Array(OpenAPIDocument.text.utf8))
    case .health: return text("OK")
    case .readiness:
      guard case .unhealthy(let reason) = await readiness.health() else { return text("OK") }
      return text(reason, status: 503)
    case .api, .unknown:
      let request = context.exchange.request
      throw .unknownPath(
        method: request.method.rawValue,
        path: String(request.uri.prefix { $0 != "?" }.prefix(200)))
    }
  }

  @inline(never)
  private func checkMethod(_ context: RequestContext) throws(APIError) {
    let (method, allowed) = (context.call.method, context.path.allowedMethods)
    if allowed.contains(method) || context.path == .unknown { return }
    // A browser's `EventSource` resumes a stream with GET.
    if method == .GET, context.lastEventID != nil { return }
    let names = allowed.map(\.rawValue).joined(separator: ", ")
    throw .methodNotAllowed("This path allows \(names), not \(method.rawValue).")
  }

  private func text(_ text: String, status: Int = 200) -> Response {
    Response(
      status: status, headers: [("content-type", "text/plain; charset=utf-8")],
      body: .bytes(ByteBuffer(string: text)))
  }
}
