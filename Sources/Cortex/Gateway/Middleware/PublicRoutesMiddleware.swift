import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers
import ServiceKit

/// Handles what needs no authentication: health checks, the OpenAPI document, unknown paths and
/// unsupported methods.
struct PublicRoutesMiddleware: Sendable {
  let readiness: Readiness

  /// Returns `nil` for a valid method and a path under `/v1/`.
  func response(to context: RequestContext) async throws(APIError) -> Response? {
    try checkMethod(context)
    switch context.path {
    case .api: return nil
    case .openAPIDocument: return .json(Array(OpenAPIDocument.text.utf8))
    case .health: return text("OK")
    case .readiness:
      guard case .unhealthy(let reason) = await readiness.health() else { return text("OK") }
      return text(reason, status: 503)
    case .unknown:
      let request = context.exchange.request
      throw .unknownPath(
        method: request.method.rawValue,
        path: String(request.uri.prefix { $0 != "?" }.prefix(200)))
    }
  }

  private func checkMethod(_ context: RequestContext) throws(APIError) {
    let method = context.call.method
    let allowed = context.path.allowedMethods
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
