import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers
import ServiceKit
import WebSocket

/// Handles what needs no authentication: health checks, CORS, unknown paths and unsupported methods.
struct PublicRoutesMiddleware: Sendable {
  let readiness: Readiness
  /// Whether scripts of any web page may call the API (https://fetch.spec.whatwg.org/#cors-protocol).
  /// Browsers add no cookies to such calls, so a page needs an API key as any client does.
  let allowsBrowsers: Bool
  /// Has the origins whose pages may call it otherwise.
  let browsers: BrowserGuard
  /// The headers in which a proxy names the user, in lower case. No page may send them.
  let proxyHeaders: [String]

  /// Returns `nil` for a valid method and a path under `/v1/`.
  func response(to context: RequestContext) async throws(APIError) -> Response? {
    if let origin = context.headers.first(name: "origin"),
      allowsBrowsers || browsers.allows(origin: origin)
    {
      context.responseHeaders += [
        ("access-control-allow-origin", allowsBrowsers ? "*" : origin),
        ("access-control-expose-headers", "*"),
      ]
      if !allowsBrowsers { context.responseHeaders.append(("vary", "origin")) }
      if context.call.method == .OPTIONS { return preflight(context.headers) }
    }
    try checkMethod(context)
    switch context.path {
    case .api where context.operation != nil: return nil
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

  private func preflight(_ request: HTTPHeaders) -> Response {
    var allowed = ["*"]
    // Browsers remember a `*`, and then send any header without asking.
    if !proxyHeaders.isEmpty {
      allowed = request[canonicalForm: "access-control-request-headers"].map { $0.lowercased() }
        .filter { !["*", "authorization"].contains($0) && !proxyHeaders.contains($0) }
    }
    return Response(
      status: 204,
      headers: [
        ("access-control-allow-methods", "GET, POST, DELETE"),
        ("access-control-allow-headers", (["authorization"] + allowed).joined(separator: ", ")),
        ("access-control-max-age", "7200"),
      ], body: .bytes(ByteBuffer()))
  }

  private func checkMethod(_ context: RequestContext) throws(APIError) {
    let method = context.call.method
    let allowed = context.allowedMethods
    if allowed.contains(method) || context.path == .unknown { return }
    if case .api = context.path, context.operation == nil { return }
    if method == .OPTIONS, context.headers.contains(name: "origin") { throw .crossOrigin }
    // After this status, Codex CLI falls back to HTTP at once (openai/codex#43353).
    if context.endpoint == .responses, WebSocketUpgradeRequest.isRequested(context.headers) {
      throw APIError(
        status: 426,
        ErrorObject(
          "The gateway serves Responses over HTTP, not WebSocket.", type: "invalid_request_error"))
    }
    let names = allowed.map(\.rawValue).joined(separator: ", ")
    throw .methodNotAllowed("This path allows \(names), not \(method.rawValue).")
  }

  private func text(_ text: String, status: Int = 200) -> Response {
    Response(
      status: status, headers: [("content-type", "text/plain; charset=utf-8")],
      body: .bytes(ByteBuffer(string: text)))
  }
}
