import HTTPServer
import Logging

/// The gateway's request pipeline: a stack of middleware around the router.
struct GatewayService: Sendable {
  let tracing: TracingMiddleware
  let accessLog: AccessLogMiddleware
  let errors: ErrorMiddleware
  let publicRoutes: PublicRoutesMiddleware
  let authentication: AuthenticationMiddleware
  let usage: UsageMiddleware
  let router: Router
  let bodyLimits: RequestBodyLimits
  let logger: Logger

  /// Serves one request.
  ///
  /// - Throws: If the response could not be completed. The server then closes the connection.
  func respond(to exchange: HTTPExchange) async throws {
    try await tracing.handle(makeContext(for: exchange)) { context in
      try await accessLog.handle(context) { context in
        try await errors.handle(context) { context in
          try await publicRoutes.handle(context) { context in
            try await authentication.handle(context) { context in
              try await usage.handle(context) { context in
                try await withTemporaryStack { try await router.respond(to: context) }
              }
            }
          }
        }
      }
    }
  }

  /// Not inlined, for the reason given at `Middleware`.
  @inline(never)
  private func makeContext(for exchange: HTTPExchange) -> RequestContext {
    RequestContext(exchange, bodyLimits: bodyLimits, usage: usage.makeTracker(), logger: logger)
  }
}
