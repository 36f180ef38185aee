package import Logging
import Metrics
package import OTLP
import ServiceKit

/// Logs, metrics and traces of the process.
package struct GatewayTelemetry: Sendable {
  package let logger: Logger
  let registry: PrometheusRegistry
  let tracer: OTLPTracer
  /// Nil unless the environment says where traces go.
  let exporter: OTLPExporter?

  /// Sets logs and metrics up for the whole process. Call once, first of all.
  package init(bootstrap level: Logger.Level, traces: OTLPConfiguration?) {
    JSONLogHandler.bootstrap(level: level, metadataProvider: .traceContext)
    registry = PrometheusRegistry(
      component: "cortex-api", seriesLimit: GatewayMetrics.maximumSeries)
    for (name, help) in Self.helps {
      registry.describe(name, help: help, buckets: Self.buckets[name])
    }
    MetricsSystem.bootstrap(registry)
    let logger = Logger(label: "cortex-api")
    self.logger = logger
    exporter = traces.map { OTLPExporter($0, logger: logger) }
    tracer = OTLPTracer(exporter: exporter)
  }

  /// Those of OpenTelemetry's conventions, and longer ones: answers take minutes.
  private static let buckets: [String: [Double]] = [
    "gen_ai_client_token_usage": (0..<14).map { Double(1 << (2 * $0)) },
    "gen_ai_server_request_duration_seconds": (0..<17).map { 0.01 * Double(1 << $0) },
    "gen_ai_server_time_to_first_token_seconds": [
      0.001, 0.005, 0.01, 0.02, 0.04, 0.06, 0.08, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10, 30, 60,
      120, 300,
    ],
    "cortex_tool_duration_seconds": [0.01, 0.05, 0.1, 0.5, 1, 2.5, 5, 10, 30, 60, 120, 300, 600],
  ]

  private static let helps = [
    "cortex_requests_total":
      "Requests by endpoint and class of their status; 499: the client left.",
    "cortex_requests_in_flight": "Requests that have no whole answer yet.",
    "cortex_open_streams": "Answers that are being streamed.",
    "cortex_broken_streams_total": "Streamed answers that did not come to their end, by cause.",
    "cortex_connections": "Open connections of clients.",
    "cortex_provider_answers_total":
      "Attempts by provider and what came of them: a status, or what went wrong.",
    "cortex_unattended_streams": "Streams that go on without their clients.",
    "cortex_provider_failovers_total":
      "Requests that the next provider got, by the one before it.",
    "cortex_retries_total": "Requests that were made once more after a pause.",
    "cortex_limited_requests_total": "Requests that were refused as their user's tokens are spent.",
    "cortex_unlimited_requests_total": "Requests that were let through since nobody could count.",
    "gen_ai_server_request_duration_seconds": "Time from a request's head to its answer's end.",
    "gen_ai_server_time_to_first_token_seconds":
      "Time from the head of a request to the first part of its answer.",
    "gen_ai_client_token_usage": "Tokens of a request.",
    "cortex_flex_breaker_state": "0: flex is asked for; 1: one call tries it; 2: it is not.",
    "cortex_tool_duration_seconds": "Time that a call of an agent's tool took.",
    "cortex_request_body_bytes": "Bytes of bodies of requests whose answer has not begun.",
    "cortex_buffer_bytes": "Events of streams in memory, or on their way to Redis.",
    "cortex_buffer_lag_seconds": "How long the oldest event has been waiting to be stored.",
    "cortex_buffer_lost_events": "Events that were given up before their time.",
    "cortex_buffer_readers": "Resumed clients that wait for the next event.",
    "cortex_buffer_streams": "Streams that this process writes.",
    "processed_tokens_total": "Tokens, by kind, model and user.",
  ]
}
