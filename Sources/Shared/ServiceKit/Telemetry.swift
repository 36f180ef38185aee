package import Logging
import Metrics

/// The logger and the metrics registry of a process.
package struct Telemetry: Sendable {
  package let logger: Logger
  package let registry: PrometheusRegistry

  /// Bootstraps logging and metrics for the process. Call it once, before anything logs or counts.
  ///
  /// - Parameters:
  ///   - level: The lowest level that is logged.
  ///   - component: The program's name in ``BuildInfo``.
  ///   - label: The `logger` of each log line. The default is `component`.
  ///   - metrics: Describes the program's metrics.
  ///   - metadataProvider: Adds metadata to every log line, such as the current trace.
  package init(
    bootstrap level: Logger.Level, component: String, label: String? = nil,
    metrics: MetricCatalog = MetricCatalog(), metadataProvider: Logger.MetadataProvider? = nil
  ) {
    JSONLogHandler.bootstrap(level: level, metadataProvider: metadataProvider)
    registry = metrics.makeRegistry(component: component)
    MetricsSystem.bootstrap(registry)
    logger = Logger(label: label ?? component)
  }
}
