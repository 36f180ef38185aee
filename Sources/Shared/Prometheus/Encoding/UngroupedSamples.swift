/// Scraped text samples that protobuf output must write as separate values, such as a bucket
/// without a bound or a summary without a count. In a message, a missing field would be read as 0.
///
/// Each is kept as a ``MetricPoint``: the labels and value of one series.
struct UngroupedSamples {
  private var points: [SampleSuffix: [MetricPoint]] = [:]

  /// The samples whose name has this suffix.
  subscript(_ suffix: SampleSuffix) -> [MetricPoint]? { points[suffix] }

  mutating func add(_ suffix: SampleSuffix, _ point: MetricPoint) {
    points[suffix, default: []].append(point)
  }

  /// Adds each value that an incomplete histogram or summary has.
  mutating func addSamples(_ point: MetricPoint, of kind: FamilyKind) {
    func single(_ value: Double, _ bound: SeriesLabel? = nil) -> MetricPoint {
      var single = point
      if let bound { single.labels.append(bound) }
      single.content = .value(value, exemplar: nil, created: nil)
      return single
    }
    let isGauge = kind == .gaugeHistogram
    switch point.content {
    case .value: break
    case .summary(let summary):
      for quantile in summary.quantiles {
        let text = quantile.spelling ?? BoundLabel.text(of: quantile.quantile)
        add(.none, single(quantile.value, SeriesLabel("quantile", text)))
      }
      if let sum = summary.sum { add(.sum, single(sum)) }
      if let count = summary.count { add(.count, single(Double(count))) }
    case .histogram(let histogram):
      for bucket in histogram.buckets {
        let text = bucket.spelling ?? BoundLabel.text(of: bucket.upperBound)
        add(.bucket, single(bucket.count, SeriesLabel("le", text)))
      }
      if let sum = histogram.sum { add(isGauge ? .gaugeSum : .sum, single(sum)) }
      if let count = histogram.count { add(isGauge ? .gaugeCount : .count, single(count)) }
    }
  }
}
