/// The values of one series at one time, such as a whole histogram. OpenMetrics calls this a
/// MetricPoint, and protobuf a `Metric` message. Conversions between text and protobuf go through
/// it.
struct MetricPoint: Sendable {
  struct Exemplar: Sendable {
    var labels: [SeriesLabel] = []
    var value = 0.0
    var timestamp: UnixTime?
  }

  struct Quantile: Sendable {
    var quantile = 0.0
    var value = 0.0
    /// The label value as it was scraped, if protobuf would change it.
    var spelling: String?
  }

  struct Summary: Sendable {
    var count: UInt64?
    var sum: Double?
    var quantiles: [Quantile] = []
    var created: UnixTime?
  }

  struct Bucket: Sendable {
    var upperBound = 0.0
    /// The cumulative count.
    var count = 0.0
    var exemplar: Exemplar?
    /// The label value as it was scraped, if protobuf would change it.
    var spelling: String?
  }

  struct Histogram: Sendable {
    var count: Double?
    var sum: Double?
    var buckets: [Bucket] = []
    var created: UnixTime?
    /// The exemplars of a native histogram, which do not belong to a bucket.
    var nativeExemplars: [Exemplar] = []
    var isNative = false
  }

  enum Content: Sendable {
    case value(Double, exemplar: Exemplar?, created: UnixTime?)
    case summary(Summary)
    case histogram(Histogram)
  }

  var labels: [SeriesLabel] = []
  /// Milliseconds since 1970.
  var timestamp: Int64?
  var content: Content

  var created: UnixTime? {
    switch content {
    case .value(_, _, let created): created
    case .summary(let summary): summary.created
    case .histogram(let histogram): histogram.created
    }
  }

  var exemplars: [Exemplar] {
    switch content {
    case .value(_, let exemplar, _): exemplar.map { [$0] } ?? []
    case .summary: []
    case .histogram(let histogram):
      histogram.buckets.compactMap(\.exemplar) + histogram.nativeExemplars
    }
  }

  /// One sample of a point, which is one line in the text formats.
  struct Line {
    var suffix: SampleSuffix
    /// `le` or `quantile`.
    var bound: (name: String, value: Double)?
    var value: Double
    var exemplar: Exemplar?

    init(
      _ suffix: SampleSuffix, _ value: Double, bound: (name: String, value: Double)? = nil,
      exemplar: Exemplar? = nil
    ) {
      self.suffix = suffix
      self.value = value
      self.bound = bound
      self.exemplar = exemplar
    }
  }

  /// The number of lines that this point has in the text formats.
  var lineCount: Int {
    switch content {
    case .value: 1
    case .summary(let summary): summary.quantiles.count + 2
    case .histogram(let histogram):
      histogram.buckets.count + (histogram.hasInfinity ? 2 : 3)
    }
  }

  /// The samples that Prometheus stores for this point; a native histogram has only its count and
  /// sum. Creation times are not samples in protobuf. `part` supplies the family's name.
  func lines(of part: ExpositionPart) -> [Line] {
    switch content {
    case .value(let value, let exemplar, _):
      let isTotal = part.base.utf8.count < part.name.utf8.count
      // OpenMetrics allows an exemplar only on a `_total` or a bucket.
      return [isTotal ? Line(.total, value, exemplar: exemplar) : Line(.none, value)]
    case .summary(let summary):
      var lines = summary.quantiles.map {
        Line(.none, $0.value, bound: ("quantile", $0.quantile))
      }
      lines.append(Line(.sum, summary.sum ?? 0))
      lines.append(Line(.count, Double(summary.count ?? 0)))
      return lines
    case .histogram(let histogram):
      let count = histogram.count ?? 0
      var lines = histogram.buckets.map {
        Line(.bucket, $0.count, bound: ("le", $0.upperBound), exemplar: $0.exemplar)
      }
      if !histogram.hasInfinity {
        lines.append(Line(.bucket, count, bound: ("le", .infinity)))
      }
      lines.append(Line(.sum, histogram.sum ?? 0))
      lines.append(Line(.count, count))
      return lines
    }
  }

  /// Whether a protobuf message can represent this point exactly, with no field left to its
  /// default.
  var isEncodable: Bool {
    switch content {
    case .value: true
    case .summary(let summary):
      summary.sum != nil && summary.count != nil
        && summary.quantiles.allSatisfy { $0.spelling == nil }
    case .histogram(let histogram):
      histogram.sum != nil && histogram.hasInfinity
        && histogram.count.flatMap { UInt64(exactly: $0) } != nil
        && histogram.buckets.allSatisfy { UInt64(exactly: $0.count) != nil && $0.spelling == nil }
    }
  }

  mutating func setCreated(_ time: UnixTime?) {
    switch content {
    case .value(let value, let exemplar, _):
      content = .value(value, exemplar: exemplar, created: time)
    case .summary(var summary):
      summary.created = time
      content = .summary(summary)
    case .histogram(var histogram):
      histogram.created = time
      content = .histogram(histogram)
    }
  }
}

extension MetricPoint.Histogram {
  /// Whether there is a `+Inf` bucket.
  var hasInfinity: Bool { buckets.contains { $0.upperBound == .infinity } }
}

extension MetricPoint.Exemplar {
  init(_ exemplar: SampleLine.Exemplar) {
    labels = exemplar.labels
    value = Double(exemplar.value) ?? .nan
    timestamp = exemplar.timestamp.flatMap { UnixTime($0) }
  }
}
