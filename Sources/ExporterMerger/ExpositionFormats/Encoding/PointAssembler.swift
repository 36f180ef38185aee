/// Assembles the scraped text lines of histograms or summaries for protobuf output. A point holds
/// all values of one series at one time, and its lines can come in any order.
///
/// In a message, a missing field would be read as 0. So the lines of an incomplete point, and lines
/// that fit no point, are written as separate values to ``ungrouped``.
struct PointAssembler {
  private struct Point {
    /// The length of the labels in the point's key, which ends with the timestamp.
    let labelBytes: Int
    let timestamp: Int64?
    var sum: Double?
    var count: Double?
    /// The index of its latest bucket.
    var lastBucket: UInt32?
  }

  /// A bucket of a histogram or a quantile of a summary.
  private struct Bucket {
    let bound: Double
    let value: Double
    /// The index of the previous bucket of the same point.
    let previous: UInt32?
    /// The index in `details`, if it has any.
    var details: UInt32?
  }

  /// The ranges of a bucket's ``SampleEncoder/spelling`` and ``SampleEncoder/exemplar`` in
  /// `storage`.
  private struct Details {
    var spelling = 0..<0
    var exemplar = 0..<0
  }

  /// Untyped `Metric` fields by the suffix of their name. Complete only after ``finish(to:)``.
  private(set) var ungrouped: [SampleSuffix: ByteSink] = [:]

  private var kind = FamilyKind.histogram
  private var keys = LabelSetTable()
  /// The points by the number of their key.
  private var points: [Point] = []
  private var buckets: [Bucket] = []
  private var details: [Details] = []
  private let storage = ByteSink()
  private var createdSeries = LabelSetTable()
  /// The creation times by the number of their series.
  private var creationTimes: [Int: UnixTime] = [:]
  private var spellings = BoundSpellings()
  private let scratch = ByteSink(capacity: 256)

  /// Starts a family of type `kind`.
  mutating func begin(_ kind: FamilyKind) {
    self.kind = kind
    ungrouped = [:]
  }

  /// Adds a line. A `.created` line sets the creation time of a series and adds no sample.
  mutating func add(_ sample: borrowing SampleEncoder, _ suffix: SampleSuffix) {
    if suffix == .created {
      let series = createdSeries.number(of: EncodedLabels(bytes: sample.labels[...]))
      creationTimes[series] = UnixTime(sample.valueText)
      return
    }
    if suffix.hasBound, sample.bound == nil { return addUngrouped(sample, suffix) }
    let index = point(of: sample)
    if let bound = sample.bound {
      var bucket = Bucket(bound: bound, value: sample.value, previous: points[index].lastBucket)
      if sample.spelling.count > 0 || sample.exemplar.count > 0 {
        bucket.details = UInt32(details.count)
        details.append(
          Details(
            spelling: storage.store(sample.spelling[...]),
            exemplar: storage.store(sample.exemplar[...])))
      }
      points[index].lastBucket = UInt32(buckets.count)
      buckets.append(bucket)
    } else if suffix == .sum || suffix == .gaugeSum {
      // A value is repeated if two names are escaped to one. As in the text formats, both are sent.
      guard points[index].sum == nil else { return addUngrouped(sample, suffix) }
      points[index].sum = sample.value
    } else if suffix == .count || suffix == .gaugeCount, points[index].count != nil {
      addUngrouped(sample, suffix)
    } else if suffix == .count, kind == .summary {
      points[index].count = UInt64(exactly: sample.value).map { Double($0) }
      if points[index].count == nil { addUngrouped(sample, suffix) }
    } else if suffix == .count || suffix == .gaugeCount {
      points[index].count = sample.value
    }
  }

  /// Finds or creates the point with the labels and timestamp of a line.
  private mutating func point(of sample: borrowing SampleEncoder) -> Int {
    scratch.removeAll()
    scratch.append(sample.labels)
    if let timestamp = sample.timestampText { scratch.writeField(6, timestamp) }
    let index = keys.number(of: EncodedLabels(bytes: scratch[...]))
    if index == points.count {
      points.append(Point(labelBytes: sample.labels.count, timestamp: sample.timestamp))
    }
    return index
  }

  /// Writes the complete points to `family`, and forgets all points.
  mutating func finish(to family: ByteSink) {
    var own: [Bucket] = []
    for (index, point) in points.enumerated() {
      own.removeAll(keepingCapacity: true)
      var next = point.lastBucket
      while let index = next {
        own.append(buckets[Int(index)])
        next = buckets[Int(index)].previous
      }
      own.reverse()
      let labels = UnsafeBufferPointer(rebasing: keys[index].bytes[..<point.labelBytes])
      guard let sum = point.sum, let count = point.count.flatMap(UInt64.init(exactly:)),
        canEncode(own)
      else {
        addUngrouped(point, labels, own)
        continue
      }
      // Readers add a +Inf bucket unless it is the last one.
      if kind != .summary { own.sort { $0.bound < $1.bound } }
      let created =
        creationTimes.isEmpty
        ? nil : creationTimes[createdSeries.number(of: EncodedLabels(bytes: labels))]
      family.writeMetric(kind, labels: labels, timestamp: point.timestamp) {
        family.writeField(1, count)
        family.writeField(2, sum)
        for bucket in own { family.writeMessage(3) { write(bucket, to: family) } }
        if let created { family.writeField(kind == .summary ? 4 : 15, created) }
      }
    }
    points.removeAll(keepingCapacity: true)
    buckets.removeAll(keepingCapacity: true)
    (details, creationTimes) = ([], [:])
    keys.removeAll()
    createdSeries.removeAll()
    storage.removeAll()
  }

  private func details(of bucket: Bucket) -> Details {
    bucket.details.map { details[Int($0)] } ?? Details()
  }

  /// Whether a message can represent these buckets exactly.
  private func canEncode(_ buckets: [Bucket]) -> Bool {
    guard buckets.allSatisfy({ details(of: $0).spelling.isEmpty }) else { return false }
    return kind == .summary
      || buckets.contains { $0.bound == .infinity }
        && buckets.allSatisfy { UInt64(exactly: $0.value) != nil }
  }

  /// Writes the fields of a `Quantile` or `Bucket` message.
  private func write(_ bucket: Bucket, to family: ByteSink) {
    if kind == .summary {
      family.writeField(1, bucket.bound)
      family.writeField(2, bucket.value)
    } else {
      family.writeField(1, UInt64(bucket.value))
      family.writeField(2, bucket.bound)
      let exemplar = details(of: bucket).exemplar
      if !exemplar.isEmpty { family.writeField(3, storage[exemplar]) }
    }
  }

  private mutating func addUngrouped(_ sample: borrowing SampleEncoder, _ suffix: SampleSuffix) {
    ungrouped(suffix).writeMetric(
      .unknown, labels: sample.labels[...], timestamp: sample.timestamp, value: sample.value)
  }

  /// Adds each value that an incomplete point has.
  private mutating func addUngrouped(
    _ point: Point, _ labels: UnsafeBufferPointer<UInt8>, _ buckets: [Bucket]
  ) {
    let name: StaticString = kind == .summary ? "quantile" : "le"
    let sink = ungrouped(kind == .summary ? .none : .bucket)
    for bucket in buckets {
      scratch.removeAll()
      scratch.append(labels)
      let spelling = details(of: bucket).spelling
      if spelling.isEmpty {
        spellings.withText(of: bucket.bound) { [scratch] in scratch.writeLabel(name.bytes, $0) }
      } else {
        scratch.writeLabel(name.bytes, storage[spelling])
      }
      sink.writeMetric(
        .unknown, labels: scratch[...], timestamp: point.timestamp, value: bucket.value)
    }
    func add(_ value: Double, _ suffix: SampleSuffix) {
      ungrouped(suffix).writeMetric(
        .unknown, labels: labels, timestamp: point.timestamp, value: value)
    }
    if let sum = point.sum { add(sum, kind == .gaugeHistogram ? .gaugeSum : .sum) }
    if let count = point.count { add(count, kind == .gaugeHistogram ? .gaugeCount : .count) }
  }

  private mutating func ungrouped(_ suffix: SampleSuffix) -> ByteSink {
    if let sink = ungrouped[suffix] { return sink }
    let sink = ByteSink()
    ungrouped[suffix] = sink
    return sink
  }
}
