import HTTPServer
import NIOHTTP1
import OTLP

/// Runs each request in a server span that continues the client's trace.
struct TracingMiddleware: Middleware {
  let tracing: RequestTracing

  func handle(_ context: RequestContext, next: (RequestContext) async throws -> Void) async throws {
    try await tracing.run(context.call.method, context.headers) {
      try await next(context)
      return context.writer.status
    }
  }
}
