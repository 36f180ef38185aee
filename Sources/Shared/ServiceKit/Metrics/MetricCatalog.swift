/// The help texts and histogram buckets of a program's metrics.
package struct MetricCatalog: Sendable {
  private let help: [String: String]
  private let buckets: [String: [Double]]
  private let seriesLimit: Int

  /// - Parameters:
  ///   - help: The `# HELP` texts, by exposed name including its suffix.
  ///   - buckets: The upper bounds of those histograms in `help` that do not use the default ones.
  ///   - seriesLimit: The maximum number of series per metric.
  package init(
    help: [String: String] = [:], buckets: [String: [Double]] = [:], seriesLimit: Int = 1000
  ) {
    self.help = help
    self.buckets = buckets
    self.seriesLimit = seriesLimit
  }

  func makeRegistry(component: String) -> PrometheusRegistry {
    let registry = PrometheusRegistry(component: component, seriesLimit: seriesLimit)
    for (name, text) in help { registry.describe(name, help: text, buckets: buckets[name]) }
    return registry
  }
}
