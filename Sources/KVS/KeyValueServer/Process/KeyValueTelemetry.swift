package import Logging
import Metrics
package import OTLP
import ServiceKit

/// Logs, metrics and traces of the process.
package struct KeyValueTelemetry: Sendable {
  package let logger: Logger
  let registry: PrometheusRegistry
  let tracer: OTLPTracer
  /// Nil unless the environment configures an OTLP endpoint.
  let exporter: OTLPExporter?

  /// Bootstraps logging and metrics for the process. Call it once, before anything logs or counts.
  package init(bootstrap level: Logger.Level, traces: OTLPConfiguration?) {
    JSONLogHandler.bootstrap(level: level, metadataProvider: .traceContext)
    registry = PrometheusRegistry(component: "http-kvs")
    for (name, help) in Self.descriptions { registry.describe(name, help: help) }
    MetricsSystem.bootstrap(registry)
    let logger = Logger(label: "http-kvs")
    self.logger = logger
    exporter = traces.map { OTLPExporter($0, logger: logger) }
    tracer = OTLPTracer(exporter: exporter)
  }

  private static let descriptions = [
    "kvs_requests_total":
      "Requests by method and status class. Status none: aborted. Method other: includes malformed requests.",
    "kvs_request_duration_seconds": "Time from the request head to the end of the response.",
    "kvs_received_bytes_total": "Request body bytes received.",
    "kvs_sent_bytes_total": "Response body bytes sent.",
    "kvs_requests_in_flight": "Requests whose response is not complete yet.",
    "kvs_connections": "Open client connections.",
    "kvs_store_errors_total": "Failed store operations, by kind of error.",
    "kvs_evictions_total": "Values evicted to keep a directory within its size limit.",
    "kvs_tokens_file_errors_total": "Failed reloads of the tokens file.",
  ]
}
