import Core
import Metrics
import PodContract
import Synchronization

/// A gauge with the labels `namespace` and `key`, whose series come and go.
final class KeyGauges: Sendable {
  /// The labels of one series.
  struct Series: Hashable {
    let namespace: String
    let key: String
    let outcome: String?

    /// A long key is cut, because a tenant chooses it.
    init(_ key: NamespacedKey, outcome: String? = nil) {
      namespace = key.namespace
      self.key = key.key.truncated(toBytes: 253)
      self.outcome = outcome
    }
  }

  private let name: String
  private let gauges = Mutex<[Series: Gauge]>([:])

  init(_ name: String) { self.name = name }

  /// Exports these values, and removes all other series.
  func replace(with values: [Series: Int]) {
    gauges.withLock { gauges in
      for series in gauges.keys where values[series] == nil {
        gauges.removeValue(forKey: series)?.destroy()
      }
      for (series, value) in values {
        let gauge = gauges[series] ?? makeGauge(series)
        gauges[series] = gauge
        gauge.record(value)
      }
    }
  }

  private func makeGauge(_ series: Series) -> Gauge {
    var dimensions = [("namespace", series.namespace), ("key", series.key)]
    if let outcome = series.outcome { dimensions.append(("outcome", outcome)) }
    return Gauge(label: name, dimensions: dimensions)
  }
}
