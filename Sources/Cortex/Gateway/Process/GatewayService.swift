import Accounting
import HTTPServer
import Logging
import NIOHTTP1
import OTLP

/// The gateway's request pipeline: the middleware in order, the router, and the response.
struct GatewayService: Sendable {
  let tracing: RequestTracing
  let accessLog = AccessLogMiddleware()
  let errors = ErrorMiddleware()
  let publicRoutes: PublicRoutesMiddleware
  let authentication: AuthenticationMiddleware
  let router: Router
  let writer: ResponseWriter
  let bodyLimits: RequestBodyLimits
  let logger: Logger

  /// Serves one request.
  ///
  /// - Throws: If the response could not be completed. The server then closes the connection.
  func respond(to exchange: HTTPExchange) async throws {
    let context = RequestContext(exchange, bodyLimits: bodyLimits, logger: logger)
    try await tracing.run(exchange.request.method, exchange.request.headers) {
      accessLog.requestBegan()
      defer { accessLog.requestEnded(context) }
      do {
        let response = try await withTemporaryStack { try await handle(context) }
        try await writer.send(response, context)
        await context.usage?.requestEnded(throwing: nil)
      } catch {
        await context.usage?.requestEnded(throwing: error)
        try await writer.send(errors.response(to: error, context), context)
      }
      return context.log.status
    }
  }

  private func handle(_ context: RequestContext) async throws -> Response {
    if let response = try await publicRoutes.response(to: context) { return response }
    try authentication.authenticate(context)
    defer { context.body.release() }
    return try await router.respond(to: context)
  }
}
