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
    let request = context.exchange.request
    try checkMethod(context)
    switch context.path {
    case .api: try await next(context)
    case .openAPIDocument: try await context.writer.send(.json(Array(OpenAPIDocument.text.utf8)))
    case .health: try await context.writer.send(text("OK"))
    case .readiness:
      switch await readiness.health() {
      case .healthy: try await context.writer.send(text("OK"))
      case .unhealthy(let reason): try await context.writer.send(text(reason, status: 503))
      }
    case .unknown:
      throw APIError.unknownPath(
        method: request.method.rawValue,
        path: String(request.uri.prefix { $0 != "?" }.prefix(200)))
    }
  }

  private func checkMethod(_ context: RequestContext) throws(APIError) {
    let (method, allowed) = (context.call.method, context.path.allowedMethods)
    if allowed.contains(method) || context.path == .unknown { return }
    // A browser's `EventSource` resumes a stream with GET.
    if method == .GET, context.lastEventID != nil { return }
    let names = allowed.map(\.rawValue).joined(separator: ", ")
    throw .methodNotAllowed("This path takes \(names), not \(method.rawValue).")
  }

  private func text(_ text: String, status: Int = 200) -> Response {
    Response(
      status: status, headers: [("content-type", "text/plain; charset=utf-8")],
      body: .bytes(ByteBuffer(string: text)))
  }
}
