import Core
import Metrics
import PodContract
import Synchronization

/// The gauges with the labels `namespace` and `key`, whose series come and go.
final class KeyGauges: Sendable {
  /// The name of a gauge.
  enum Name: String, Sendable {
    case runningPods = "key_running_pods"
    case unguardedPods = "key_unguarded_pods"
    case guardOff = "key_guard_off"
    case workloadsMissingPods = "key_workloads_missing_pods"
    case waitingEntries = "key_waiting_entries"
    case oldestWait = "key_oldest_waiting_seconds"
  }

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

  private struct Family {
    var values: [NamespacedKey: [Series: Int]] = [:]
    /// Keys that were cut can share a series, which has the sum of their values.
    var gauges: [Series: (gauge: Gauge, parts: [NamespacedKey: Int])] = [:]
  }

  private let families = Mutex<[Name: Family]>([:])

  /// Exports these values, and removes the other series that `key` has had.
  func replace(_ name: Name, of key: NamespacedKey, with values: [Series: Int]) {
    families.withLock { families in
      Self.replace(key, with: values, in: &families[name, default: Family()], name)
    }
  }

  private static func replace(
    _ key: NamespacedKey, with values: [Series: Int], in family: inout Family, _ name: Name
  ) {
    let old = family.values[key] ?? [:]
    guard old != values else { return }
    family.values[key] = values.isEmpty ? nil : values
    for series in Set(old.keys).union(values.keys) {
      var (gauge, parts) =
        family.gauges.removeValue(forKey: series) ?? (makeGauge(name, series), [:])
      parts[key] = values[series]
      if parts.isEmpty {
        gauge.destroy()
      } else {
        gauge.record(parts.values.reduce(0, +))
        family.gauges[series] = (gauge, parts)
      }
    }
  }

  private static func makeGauge(_ name: Name, _ series: Series) -> Gauge {
    var dimensions = [("namespace", series.namespace), ("key", series.key)]
    if let outcome = series.outcome { dimensions.append(("outcome", outcome)) }
    return Gauge(label: name.rawValue, dimensions: dimensions)
  }
}
