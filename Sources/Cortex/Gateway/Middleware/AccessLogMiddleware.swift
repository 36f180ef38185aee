import Accounting
import Core
import HTTPServer
import LLMProtocols
import Logging
import Metrics
import NIOHTTP1
import Providers

/// Counts each request and logs one line for it. Bodies are never logged.
struct AccessLogMiddleware: Sendable {
  private static let statusClasses = ["none", "1xx", "2xx", "3xx", "4xx", "5xx", "499"]

  private let inFlight = Meter(label: "cortex_requests_in_flight")
  private let invalidRequests = counter(endpoint: "none", status: "4xx")
  private let requests = Dictionary(
    uniqueKeysWithValues: Endpoint.allCases.map { endpoint in
      (endpoint, statusClasses.map { counter(endpoint: endpoint.rawValue, status: $0) })
    })

  func requestBegan() { inFlight.increment() }

  func requestEnded(_ context: RequestContext) {
    inFlight.decrement()
    let index = context.log.clientDisconnected ? 6 : min((context.log.status ?? 0) / 100, 5)
    requests[context.endpoint]?[index].increment()
    let isProbe = context.path == .health || context.path == .readiness
    context.logger.log(level: isProbe ? .debug : .info, "request", metadata: metadata(for: context))
  }

  /// Counts a request that the HTTP server rejected before it reached the gateway.
  func countInvalidRequest() { invalidRequests.increment() }

  private static func counter(endpoint: String, status: String) -> Counter {
    Counter(
      label: "cortex_requests_total", dimensions: [("endpoint", endpoint), ("status", status)])
  }

  private func metadata(for context: RequestContext) -> Logger.Metadata {
    let entry = context.log
    var metadata = context.identity
    metadata["endpoint"] = "\(context.endpoint.rawValue)"
    metadata["status"] = "\(entry.status ?? 0)"
    metadata["seconds"] = "\((SystemTime().now - context.start) / .seconds(1))"
    context.exchange.addClient(to: &metadata)
    if context.wantsAgent { metadata["agent"] = "true" }
    if context.endpoint == .other {
      metadata["path"] = "\(context.call.method.rawValue) \(context.call.path.prefix(128))"
    }
    if let charged = context.usage?.charged, charged.usage.total > 0 {
      metadata["input_tokens"] = "\(charged.usage.input)"
      metadata["output_tokens"] = "\(charged.usage.output)"
      if let cost = charged.cost { metadata["cost"] = "\(cost)" }
    }
    if let model = context.call.model { metadata["model"] = "\(model.prefix(128))" }
    if let provider = entry.provider { metadata["provider"] = "\(provider)" }
    if let id = entry.providerRequestID { metadata["provider_request"] = "\(id.prefix(128))" }
    if let failure = entry.failure { metadata["failure"] = "\(failure)" }
    if entry.clientDisconnected { metadata["left"] = "true" }
    return metadata
  }
}
