import Prometheus

/// All time series of one Prometheus metric. Each keeps its value in an instrument.
struct MetricSeries {
  let kind: MetricFamily.Kind

  /// In order of first use. A removal invalidates indices.
  private(set) var series: [(labels: [MetricLabel], instrument: any MetricInstrument)] = []
  private var indices: [[MetricLabel]: Int] = [:]
  private var overflow: (any MetricInstrument)?

  init(kind: MetricFamily.Kind) { self.kind = kind }

  /// Marks the series that all label sets over the limit share.
  private static let overflowLabel = MetricLabel(sanitizing: "overflow", "true")

  /// Returns the instrument for a label set, creating it if needed. Beyond `limit` series, it
  /// returns the shared overflow instrument.
  mutating func instrument(
    _ labels: [MetricLabel], limit: Int, make: () -> any MetricInstrument
  ) -> (any MetricInstrument, isOverflow: Bool) {
    if let index = indices[labels] { return (series[index].instrument, false) }
    if series.count < limit {
      let instrument = make()
      indices[labels] = series.count
      series.append((labels, instrument))
      return (instrument, false)
    }
    if let overflow { return (overflow, true) }
    let instrument = make()
    overflow = instrument
    return (instrument, true)
  }

  /// Removes an instrument's series. The overflow series is never removed.
  mutating func remove(_ instrument: any AnyObject) {
    guard let index = series.firstIndex(where: { $0.instrument === instrument }) else { return }
    series.remove(at: index)
    indices = [:]
    for (index, entry) in series.enumerated() { indices[entry.labels] = index }
  }

  func family(_ name: MetricName, help: String) -> MetricFamily {
    var family = MetricFamily(name, kind, help: help)
    for (labels, instrument) in series { add(instrument, labels, to: &family) }
    if let overflow { add(overflow, [Self.overflowLabel], to: &family) }
    return family
  }

  private func add(
    _ instrument: any MetricInstrument, _ labels: [MetricLabel], to family: inout MetricFamily
  ) {
    if let histogram = instrument as? HistogramInstrument {
      let state = histogram.snapshot
      family.appendHistogram(
        labels: labels, bounds: histogram.bounds, counts: state.counts, sum: state.sum)
    } else {
      family.samples.append(Sample(family.name, labels: labels, value: instrument.value))
    }
  }
}
