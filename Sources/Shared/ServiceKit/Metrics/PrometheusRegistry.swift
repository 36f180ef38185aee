package import Prometheus
import Synchronization

/// A swift-metrics backend that exposes a process's metrics to Prometheus.
///
/// Recording is one atomic addition, or a short lock for histograms. Creating a handle looks up its
/// name and labels, so hot paths should create it once.
///
/// Names are sanitized, and `_total` is appended to counters and `_seconds` to timers if missing.
/// Label sets beyond a metric's series limit share the series `{overflow="true"}` and are counted
/// in `metrics_label_sets_dropped_total{metric}`. A name keeps its first type: a request for
/// another type gets a handle that is not exposed, and is counted in
/// `metrics_conflicts_total{metric}`.
package final class PrometheusRegistry: Sendable {
  /// Bounds in seconds that suit requests and database calls: 0.5 ms to 10 s.
  package static let defaultBuckets: [Double] = [
    0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
  ]

  private struct Description {
    var help: String
    var buckets: [Double]?
  }

  private struct State {
    var metrics: [MetricName: MetricSeries] = [:]
    var descriptions: [MetricName: Description] = [:]
  }

  private let state = Mutex(State())
  private let seriesLimit: Int

  private static let dropped = MetricName(sanitizing: "metrics_label_sets_dropped_total")
  private static let conflicts = MetricName(sanitizing: "metrics_conflicts_total")

  private let component: String?

  /// - Parameters:
  ///   - component: The program's name for ``BuildInfo``; `nil` in tests.
  ///   - seriesLimit: The maximum number of series per metric.
  package init(component: String? = nil, seriesLimit: Int = 1000) {
    self.component = component
    self.seriesLimit = seriesLimit
    describe(
      Self.dropped.text, help: "Label sets that exceeded their metric's series limit, by metric.")
    describe(
      Self.conflicts.text,
      help: "Attempts to register a metric name with a different type, by metric.")
  }

  /// Sets a metric's help text and buckets. Call it at startup: buckets apply only to later series.
  ///
  /// - Parameters:
  ///   - name: The exposed name, including its suffix.
  ///   - help: The `# HELP` text.
  ///   - buckets: The upper bounds, in seconds for timers. Defaults to ``defaultBuckets``.
  package func describe(_ name: String, help: String, buckets: [Double]? = nil) {
    let bounds = buckets.map { Array(Set($0.filter(\.isFinite))).sorted() }
    state.withLock { state in
      state.descriptions[MetricName(sanitizing: name)] = Description(help: help, buckets: bounds)
    }
  }

  /// Returns the current values, including the process metrics.
  private func families() -> [MetricFamily] {
    let registered = state.withLock { state in
      state.metrics.map { name, series in
        series.family(name, help: state.descriptions[name]?.help ?? "")
      }
    }
    let build = component.map { [BuildInfo.family(component: $0)] } ?? []
    return registered + build + ProcessMetrics.families()
  }

  /// Returns all metrics and `others` in the Prometheus text format, sorted by name.
  package func expose(with others: [MetricFamily] = []) -> [UInt8] {
    ExpositionEncoder.encode((families() + others).sorted { $0.name < $1.name })
  }

  /// Returns the instrument of a series, created by `make` if it is new.
  func instrument<Instrument: MetricInstrument>(
    _ label: String, suffix: StaticString? = nil, _ dimensions: [(String, String)],
    kind: MetricFamily.Kind, make: (_ bounds: [Double]) -> Instrument
  ) -> Instrument {
    let name = Self.name(label, suffix: suffix)
    let labels = Self.labels(dimensions, isHistogram: kind == .histogram)
    return state.withLock { state in
      let bounds = state.descriptions[name]?.buckets ?? Self.defaultBuckets
      if let existingKind = state.metrics[name]?.kind, existingKind != kind {
        Self.count(name, in: Self.conflicts, &state)
        return make(bounds)
      }
      let (found, isOverflow) = state.metrics[name, default: MetricSeries(kind: kind)].instrument(
        labels, limit: seriesLimit
      ) { make(bounds) }
      if isOverflow { Self.count(name, in: Self.dropped, &state) }
      if let instrument = found as? Instrument { return instrument }
      // An integer counter and a floating-point counter have the same name.
      Self.count(name, in: Self.conflicts, &state)
      return make(bounds)
    }
  }

  func remove(_ instrument: any AnyObject) {
    state.withLock { state in
      for name in state.metrics.keys { state.metrics[name]?.remove(instrument) }
    }
  }

  private static func count(_ metric: MetricName, in name: MetricName, _ state: inout State) {
    let labels = [MetricLabel(sanitizing: "metric", metric.text)]
    let (counter, _) = state.metrics[name, default: MetricSeries(kind: .counter)].instrument(
      labels, limit: .max
    ) { CounterInstrument() }
    (counter as? CounterInstrument)?.increment(by: 1)
  }

  private static func name(_ label: String, suffix: StaticString?) -> MetricName {
    let name = MetricName(sanitizing: label)
    guard let suffix, !name.text.hasSuffix(suffix.description) else { return name }
    return name.appending(suffix)
  }

  /// Returns the labels sorted and deduplicated by name. For histograms, the reserved `le` is
  /// dropped.
  private static func labels(
    _ dimensions: [(String, String)], isHistogram: Bool
  ) -> [MetricLabel] {
    if dimensions.isEmpty { return [] }
    var labels: [MetricLabel] = []
    for (name, value) in dimensions {
      let label = MetricLabel(sanitizing: name, value)
      if isHistogram, label.name == "le" { continue }
      if !labels.contains(where: { $0.name == label.name }) { labels.append(label) }
    }
    return labels.sorted { $0.name < $1.name }
  }
}
