package import NIOHTTP1
import ServiceContextModule
import Tracing

/// Puts requests into spans if traces are exported, and into the trace of the caller if it sent one.
package struct RequestTracing: Sendable {
  private let tracer: OTLPTracer
  /// Whether spans go anywhere.
  private let isExporting: Bool

  package init(tracer: OTLPTracer, isExporting: Bool) {
    self.tracer = tracer
    self.isExporting = isExporting
  }

  /// - Parameter body: answers the request, and returns the status; nil: there was no answer.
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

  /// Says in a request to another server which trace it belongs to, if it does to one.
  package func inject(into headers: inout HTTPHeaders) {
    guard let context = ServiceContext.current else { return }
    tracer.inject(context, into: &headers, using: HTTPHeadersInjector())
  }
}
