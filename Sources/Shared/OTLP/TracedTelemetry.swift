package import Logging
package import ServiceKit

/// A process's `Telemetry` with a tracer. Log lines carry the IDs of the current trace.
package struct TracedTelemetry: Sendable {
  private let telemetry: Telemetry
  package let tracer: OTLPTracer
  /// The service that sends the spans; `nil` unless an OTLP endpoint is configured.
  package let exporter: OTLPExporter?

  /// Bootstraps `Telemetry`. Call it once, before anything logs or counts.
  ///
  /// - Parameters:
  ///   - level: The lowest level that is logged.
  ///   - component: The program's name in its metrics.
  ///   - label: The `logger` of each log line. The default is `component`.
  ///   - metrics: Describes the program's metrics.
  ///   - traces: If `nil`, incoming trace IDs are logged but no spans are recorded.
  package init(
    bootstrap level: Logger.Level, component: String, label: String? = nil,
    metrics: MetricCatalog, traces: OTLPConfiguration?
  ) {
    let telemetry = Telemetry(
      bootstrap: level, component: component, label: label, metrics: metrics,
      metadataProvider: .traceContext)
    self.telemetry = telemetry
    exporter = traces.map { OTLPExporter($0, logger: telemetry.logger) }
    tracer = OTLPTracer(exporter: exporter)
  }

  package var logger: Logger { telemetry.logger }
  package var registry: PrometheusRegistry { telemetry.registry }
}
