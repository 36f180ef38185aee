import HTTPServer
import NIOHTTP1
import OTLP

/// Runs each request in a server span that continues the client's trace.
struct TracingMiddleware: Middleware {
  let tracing: RequestTracing
  /// `nil` unless spans are exported.
  let tracer: OTLPTracer?

  func handle(_ context: RequestContext, next: (RequestContext) async throws -> Void) async throws {
    context.tracer = tracer
    try await tracing.run(context.call.method, context.headers) {
      try await next(context)
      return context.writer.status
    }
  }
}
