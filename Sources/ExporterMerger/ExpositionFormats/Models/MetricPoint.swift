/// The values of one series at one time, such as a whole histogram. OpenMetrics calls this a
/// MetricPoint, and protobuf a `Metric` message. Conversions from protobuf to text go through it.
struct MetricPoint: Sendable {
  struct Exemplar: Sendable {
    var labels: [SeriesLabel] = []
    var value = 0.0
    var timestamp: UnixTime?
  }

  struct Quantile: Sendable {
    var quantile = 0.0
    var value = 0.0
  }

  struct Summary: Sendable {
    var count: UInt64?
    var sum: Double?
    var quantiles: [Quantile] = []
  }

  struct Bucket: Sendable {
    var upperBound = 0.0
    /// The cumulative count.
    var count = 0.0
    var exemplar: Exemplar?
  }

  struct Histogram: Sendable {
    var count: Double?
    var sum: Double?
    var buckets: [Bucket] = []
    /// The exemplars of a native histogram, which do not belong to a bucket.
    var nativeExemplars: [Exemplar] = []
    var isNative = false
  }

  enum Content: Sendable {
    case value(Double, exemplar: Exemplar?)
    case summary(Summary)
    case histogram(Histogram)
  }

  /// Milliseconds since 1970.
  var timestamp: Int64?
  var content: Content

  var exemplars: [Exemplar] {
    switch content {
    case .value(_, let exemplar): exemplar.map { [$0] } ?? []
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

  /// Visits the samples that Prometheus stores for this point; a native histogram has only its count
  /// and sum. Creation times are not samples in protobuf. `part` supplies the family's name.
  @inline(__always)
  func forEachLine(of part: ExpositionPart, _ body: (Line) -> Void) {
    switch content {
    case .value(let value, let exemplar):
      let isTotal = part.base.utf8.count < part.name.utf8.count
      // OpenMetrics allows an exemplar only on a `_total` or a bucket.
      body(isTotal ? Line(.total, value, exemplar: exemplar) : Line(.none, value))
    case .summary(let summary):
      for each in summary.quantiles {
        body(Line(.none, each.value, bound: ("quantile", each.quantile)))
      }
      body(Line(.sum, summary.sum ?? 0))
      body(Line(.count, Double(summary.count ?? 0)))
    case .histogram(let histogram):
      let count = histogram.count ?? 0
      for each in histogram.buckets {
        body(Line(.bucket, each.count, bound: ("le", each.upperBound), exemplar: each.exemplar))
      }
      if !histogram.hasInfinity { body(Line(.bucket, count, bound: ("le", .infinity))) }
      body(Line(.sum, histogram.sum ?? 0))
      body(Line(.count, count))
    }
  }
}

extension MetricPoint.Histogram {
  /// Whether there is a `+Inf` bucket.
  var hasInfinity: Bool { buckets.contains { $0.upperBound == .infinity } }
}
