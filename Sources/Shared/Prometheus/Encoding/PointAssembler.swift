/// Assembles scraped text lines into points for protobuf output. A point holds all values of one
/// series, such as a histogram with its buckets, sum and count.
///
/// Lines that fit no point are collected in ``ungrouped``.
struct PointAssembler {
  private struct Key: Hashable {
    let labels: [SeriesLabel]
    let timestamp: String?
  }

  /// Complete only after ``finish()``.
  private(set) var ungrouped = UngroupedSamples()

  /// The histograms or summaries so far. Their lines can come in any order.
  private var points: [MetricPoint] = []
  private var byKey: [Key: Int] = [:]
  private var last: (key: Key, index: Int)?
  private var created: [[SeriesLabel]: UnixTime] = [:]

  /// The latest single-value point, which a neighbouring `_created` line may still complete.
  private var pending: (point: MetricPoint, hasValue: Bool)?

  private let kind: FamilyKind

  init(_ kind: FamilyKind) { self.kind = kind }

  /// Adds a line, and returns a point if the line shows that it is complete.
  ///
  /// A `.created` line sets the creation time of a point and adds no sample. Timestamps are in
  /// seconds if `isOpenMetrics` is true, otherwise in milliseconds.
  mutating func add(
    _ line: SampleLine, _ suffix: SampleSuffix, isOpenMetrics: Bool
  ) -> MetricPoint? {
    if kind.isSimple { return addSimple(line, suffix, isOpenMetrics) }
    if suffix == .created {
      created[line.labels.sorted()] = UnixTime(line.value)
    } else {
      group(line, suffix, isOpenMetrics)
    }
    return nil
  }

  /// Removes and returns the pending point. Call this before another scrape target's samples.
  mutating func takePending() -> MetricPoint? {
    defer { pending = nil }
    return pending.flatMap { $0.hasValue ? $0.point : nil }
  }

  /// Returns the remaining points. Write ``ungrouped`` after them.
  mutating func finish() -> [MetricPoint] {
    var whole = takePending().map { [$0] } ?? []
    for var point in points {
      if !created.isEmpty, let time = created[point.labels.sorted()] { point.setCreated(time) }
      if point.isEncodable { whole.append(point) } else { ungrouped.addSamples(point, of: kind) }
    }
    (points, byKey, last, created) = ([], [:], nil, [:])
    return whole
  }

  private mutating func addSimple(
    _ line: SampleLine, _ suffix: SampleSuffix, _ isOpenMetrics: Bool
  ) -> MetricPoint? {
    let isCreated = suffix == .created
    let time = isCreated ? UnixTime(line.value) : nil
    if var pending, isCreated || !pending.hasValue,
      pending.point.labels.sorted() == line.labels.sorted()
    {
      if isCreated {
        pending.point.setCreated(time)
      } else {
        let time = pending.point.created
        pending = (value(line, isOpenMetrics), true)
        pending.point.setCreated(time)
      }
      self.pending = pending
      return nil
    }
    let done = takePending()
    if isCreated {
      let point = MetricPoint(
        labels: line.labels, content: .value(0, exemplar: nil, created: time))
      pending = (point, false)
    } else {
      pending = (value(line, isOpenMetrics), true)
    }
    return done
  }

  private func value(_ line: SampleLine, _ isOpenMetrics: Bool) -> MetricPoint {
    MetricPoint(
      labels: line.labels, timestamp: line.milliseconds(isOpenMetrics),
      content: .value(
        Double(line.value) ?? .nan, exemplar: line.exemplar.map(MetricPoint.Exemplar.init),
        created: nil))
  }

  private mutating func group(
    _ line: SampleLine, _ suffix: SampleSuffix, _ isOpenMetrics: Bool
  ) {
    let number = Double(line.value) ?? .nan
    var labels = line.labels
    var bound: (value: Double, spelling: String?)?
    if suffix == .bucket || suffix == .none {
      bound = kind.boundLabel.flatMap { Self.take($0, from: &labels) }
      guard bound != nil else { return ungrouped.add(suffix, value(line, isOpenMetrics)) }
    }
    let index = point(labels, line, isOpenMetrics)
    switch points[index].content {
    case .value: break
    case .summary(var summary):
      switch suffix {
      case .sum: summary.sum = number
      case .count:
        summary.count = UInt64(exactly: number)
        if summary.count == nil { ungrouped.add(suffix, value(line, isOpenMetrics)) }
      default:
        if let bound {
          summary.quantiles.append(
            .init(quantile: bound.value, value: number, spelling: bound.spelling))
        }
      }
      points[index].content = .summary(summary)
    case .histogram(var histogram):
      // Drop the second reference, or each append would copy the buckets.
      points[index].content = .value(0, exemplar: nil, created: nil)
      switch suffix {
      case .sum, .gaugeSum: histogram.sum = number
      case .count, .gaugeCount: histogram.count = number
      default:
        if let bound {
          histogram.buckets.append(
            .init(
              upperBound: bound.value, count: number,
              exemplar: line.exemplar.map(MetricPoint.Exemplar.init), spelling: bound.spelling))
        }
      }
      points[index].content = .histogram(histogram)
    }
  }

  /// Finds or creates the point with these labels. It is usually the point of the previous line.
  private mutating func point(
    _ labels: [SeriesLabel], _ line: SampleLine, _ isOpenMetrics: Bool
  ) -> Int {
    let key = Key(labels: labels, timestamp: line.timestamp)
    if let last, last.key == key { return last.index }
    let sorted = Key(labels: labels.sorted(), timestamp: key.timestamp)
    if let index = byKey[sorted] {
      last = (key, index)
      return index
    }
    points.append(
      MetricPoint(
        labels: labels, timestamp: line.milliseconds(isOpenMetrics),
        content: kind == .summary
          ? .summary(MetricPoint.Summary()) : .histogram(MetricPoint.Histogram())))
    byKey[sorted] = points.count - 1
    last = (key, points.count - 1)
    return points.count - 1
  }

  /// Removes the `le` or `quantile` label; `spelling` is set if protobuf would change the label's
  /// value.
  private static func take(
    _ name: String, from labels: inout [SeriesLabel]
  ) -> (value: Double, spelling: String?)? {
    guard let index = labels.firstIndex(where: { $0.name == name }),
      let bound = BoundLabel.value(of: labels[index].value), !bound.isNaN
    else { return nil }
    let text = labels.remove(at: index).value
    return (value: bound, spelling: text == BoundLabel.text(of: bound) ? nil : text)
  }
}
