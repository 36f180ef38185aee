import Accounting
import HTTPServer
import Logging
import NIOHTTP1
import OTLP

/// The gateway's request pipeline: the middleware in order, the router, and the response.
///
/// An open stream keeps the stack frames of its async callers, which include the variables of all
/// that is inlined into them. So the work before and after a stream is `@inline(never)`.
struct GatewayService: Sendable {
  let tracing: RequestTracing
  let accessLog: AccessLogMiddleware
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
    let context = beginRequest(exchange)
    try await tracing.run(exchange.request.method, exchange.request.headers) {
      defer { endRequest(context) }
      do {
        try await writer.finish(beginAndSettle(context), context)
      } catch {
        try await replaceResponse(afterFailingWith: error, context)
      }
      return context.log.status
    }
  }

  @inline(never)
  private func beginRequest(_ exchange: HTTPExchange) -> RequestContext {
    accessLog.requestBegan()
    return RequestContext(exchange, bodyLimits: bodyLimits, logger: logger)
  }

  @inline(never)
  private func endRequest(_ context: RequestContext) {
    context.usage?.report(context.outcome)
    accessLog.requestEnded(context)
  }

  @inline(never)
  private func replaceResponse(afterFailingWith error: any Error, _ context: RequestContext)
    async throws
  {
    context.outcome.recordFailure(error)
    let response = try errors.replacement(afterFailingWith: error, context)
    try await writer.finish(writer.begin(response, context), context)
  }

  /// Handles the request, begins its response, and settles its usage.
  ///
  /// Nothing else settles a request, and no way out of one skips this.
  private func beginAndSettle(_ context: RequestContext) async throws -> ResponseWriter.Remainder {
    let remainder: Result<ResponseWriter.Remainder, any Error>
    do {
      let response = try await withTemporaryStack { try await handle(context) }
      remainder = .success(try await writer.begin(response, context))
    } catch {
      context.outcome.recordFailure(error)
      remainder = .failure(error)
    }
    await context.usage?.settle(context.outcome)
    return try remainder.get()
  }

  /// Returns the response of the middleware or a handler, or one for their error.
  ///
  /// - Throws: `HTTPServerError` if the client has disconnected.
  private func handle(_ context: RequestContext) async throws -> Response {
    defer { context.body.release() }
    do {
      if let response = try await publicRoutes.response(to: context) { return response }
      try await authentication.authenticate(context)
      let watch = writer.watchForRevocation(context)
      defer { watch?.cancel() }
      switch try await router.respond(to: context) {
      case .ready(let response): return response
      case .pendingStream(let response):
        try writer.startKeepAlive(context)
        return try await response()
      }
    } catch {
      context.outcome.recordFailure(error)
      return try errors.response(to: error, context)
    }
  }
}
