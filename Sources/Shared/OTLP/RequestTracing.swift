package import NIOHTTP1
import ServiceContextModule
import Tracing

/// Creates a server span for each request, and continues the caller's trace if it sent one.
package struct RequestTracing: Sendable {
  private let tracer: OTLPTracer
  private let isExporting: Bool

  package init(tracer: OTLPTracer, isExporting: Bool) {
    self.tracer = tracer
    self.isExporting = isExporting
  }

  /// Runs `body` in the request's trace context. It returns the status code, or `nil` if it sent no
  /// response.
  ///
  /// - Throws: The error that `body` throws.
  package func run(
    _ method: HTTPMethod, _ headers: HTTPHeaders, _ body: () async throws -> Int?
  ) async throws {
    guard isExporting || headers.contains(name: "traceparent") else {
      _ = try await body()
      return
    }
    var context = ServiceContext.topLevel
    tracer.extract(headers, into: &context, using: HTTPHeadersExtractor())
    guard isExporting else {
      return try await ServiceContext.withValue(context) { _ = try await body() }
    }
    try await tracer.withSpan(method.rawValue, context: context, ofKind: .server) { span in
      span.attributes["http.request.method"] = method.rawValue
      guard let status = try await body() else { return }
      span.attributes["http.response.status_code"] = status
      if status >= 500 { span.setStatus(.init(code: .error)) }
    }
  }

  /// Adds the current trace context, if any, to the headers of an outgoing request.
  package func inject(into headers: inout HTTPHeaders) {
    guard let context = ServiceContext.current else { return }
    tracer.inject(context, into: &headers, using: HTTPHeadersInjector())
  }
}
