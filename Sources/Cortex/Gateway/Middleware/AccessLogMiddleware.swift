import Accounting
import Core
import HTTPServer
import LLMProtocols
import Logging
import Metrics
import NIOCore
import NIOHTTP1
import Providers
import ServiceKit

/// Counts each request and logs one line for it. Bodies are never logged.
struct AccessLogMiddleware: Sendable {
  private static let statusClasses = ["none", "1xx", "2xx", "3xx", "4xx", "5xx", "499"]

  private let inFlight = Meter(label: "cortex_requests_in_flight")
  private let invalidRequests = counter(endpoint: "none", status: "4xx")
  private let requests = Dictionary(
    uniqueKeysWithValues: Endpoint.allCases.map { endpoint in
      (endpoint, statusClasses.map { counter(endpoint: endpoint.rawValue, status: $0) })
    })

  /// Flush it when the server has stopped.
  let log: BatchedLog

  func requestBegan() { inFlight.increment() }

  func requestEnded(_ context: RequestContext) {
    inFlight.decrement()
    let index = context.log.clientDisconnected ? 6 : min((context.log.status ?? 0) / 100, 5)
    requests[context.endpoint]?[index].increment()
    let isProbe = context.path == .health || context.path == .readiness
    log.add(
      isProbe ? .debug : .info, on: context.exchange.channel.eventLoop,
      fields: Self.fields(of: context))
  }

  /// Counts a request that the HTTP server rejected before it reached the gateway.
  func countInvalidRequest() { invalidRequests.increment() }

  private static func counter(endpoint: String, status: String) -> Counter {
    Counter(
      label: "cortex_requests_total", dimensions: [("endpoint", endpoint), ("status", status)])
  }

  private static func fields(of context: RequestContext) -> @Sendable (inout LogLine) -> Void {
    let duration = SystemTime().now - context.start
    let charged = context.usage?.charged
    let origin = context.identity + context.exchange.clientFields
    return { [entry = context.log, call = context.call, isAgent = context.wantsAgent] line in
      for (key, text) in origin { line.add(key, text) }
      line.add("endpoint", call.endpoint.rawValue)
      line.add("status", String(entry.status ?? 0))
      line.add("seconds", String(duration / .seconds(1)))
      if isAgent { line.add("agent", "true") }
      if call.endpoint == .other {
        // People send a key itself in place of its ID.
        let path = call.path.hasPrefix("keys/") ? "keys/ID" : Redaction.redacted(call.path)
        line.add("path", "\(call.method.rawValue) \(path.prefix(128))")
      }
      if let charged, let usage = charged.usage, usage.total > 0 {
        line.add("input_tokens", String(usage.input))
        line.add("output_tokens", String(usage.output))
        line.add("cost", charged.cost?.description)
        if charged.isEstimate { line.add("estimated", "true") }
      }
      line.add("model", call.model?.truncated(toBytes: 128))
      line.add("provider", entry.provider)
      line.add("provider_request", entry.providerRequestID?.truncated(toBytes: 128))
      line.add("ignored_fields", entry.ignoredFields)
      line.add("failure", entry.failure)
      line.add("reason", entry.refusal)
      if entry.clientDisconnected { line.add("left", "true") }
    }
  }
}
