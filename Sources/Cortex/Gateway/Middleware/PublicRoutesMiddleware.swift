import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import ServiceKit

/// Handles what needs no authentication: health checks, unknown paths and unsupported methods.
struct PublicRoutesMiddleware: Middleware {
  let readiness: Readiness

  func handle(_ context: RequestContext, next: (RequestContext) async throws -> Void) async throws {
    let request = context.exchange.request
    switch context.path {
    case .api where RequestContext.allowedMethods.contains(request.method): try await next(context)
    case .api:
      throw APIError.methodNotAllowed(
        "\(request.method.rawValue) is not supported: use GET, HEAD, POST, PUT, PATCH or DELETE.")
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

  private func text(_ text: String, status: Int = 200) -> Response {
    Response(
      status: status, headers: [("content-type", "text/plain; charset=utf-8")],
      body: .bytes(ByteBuffer(string: text)))
  }
}
