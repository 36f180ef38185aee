/// Writes scraped samples as protobuf `MetricFamily` messages, with the field numbers of
/// Prometheus' `metrics.proto`. Each message is buffered whole, because its length comes first.
///
/// The input is a parsed scrape response (`exposition`). A `part` is a run of its samples of one
/// family, a `record` locates one sample in its bytes, and a `point` holds the values of one
/// series.
struct ProtobufFamilyWriter {
  private let rules: LabelRules
  private let sink: ByteSink
  /// The current family and its `Metric` fields.
  private var metadata = FamilyMetadata(name: "", kind: .unknown)
  private let family = ByteSink()
  /// Convert and collect the family's text samples from all scrape targets.
  private var sample: SampleEncoder
  private var counters = CounterAssembler()
  private var points = PointAssembler()
  /// The pieces of finished messages that are not in the sink yet; nil until the family ends.
  private var unsent: [ByteSink]?
  /// How many bytes of the first piece are in the sink.
  private var sentBytes = 0

  init(_ output: NegotiatedFormat, sink: ByteSink) {
    rules = LabelRules(escaping: output.escaping)
    sample = SampleEncoder(output)
    self.sink = sink
  }

  mutating func begin(_ metadata: FamilyMetadata) {
    self.metadata = metadata
    family.removeAll()
    points.begin(metadata.kind)
    unsent = nil
  }

  mutating func append(_ selection: SampleSelection) {
    let part = selection.part
    if selection.exposition.format != .protobuf {
      return convertLines(selection)
    }
    counters.flush(to: family)
    if part.suffixes.isSubset(of: selection.suffixes),
      part.kind.protobufType == metadata.kind.protobufType
    {
      copyMetrics(selection)
    } else {
      appendAsScalars(selection)
    }
  }

  /// Writes the family until the sink holds `limit` bytes, and returns whether it is complete.
  mutating func end(limit: Int) -> Bool {
    var pieces = unsent ?? finishMessages()
    while let piece = pieces.first, sink.count < limit {
      let end = min(piece.count, sentBytes + limit - sink.count)
      sink.append(piece[sentBytes..<end])
      sentBytes = end == piece.count ? 0 : end
      if end == piece.count { pieces.removeFirst() }
    }
    unsent = pieces
    return pieces.isEmpty
  }

  private mutating func finishMessages() -> [ByteSink] {
    counters.flush(to: family)
    points.finish(to: family)
    var pieces = message(metadata, name: rules.escaping.escape(metric: metadata.name), family)
    if points.ungrouped.isEmpty { return pieces }
    // Samples that fit no message become untyped families of their own.
    for suffix in SampleSuffix.allCases {
      guard let metrics = points.ungrouped[suffix] else { continue }
      let name = rules.escaping.escape(metric: metadata.name) + suffix.text
      pieces += message(FamilyMetadata(name: name, kind: .unknown), name: name, metrics)
    }
    return pieces
  }

  /// Returns the pieces of a length-delimited message, or none if there are no metrics.
  private func message(_ metadata: FamilyMetadata, name: String, _ metrics: ByteSink) -> [ByteSink]
  {
    if metrics.count == 0 { return [] }
    let stem = metadata.kind == .counter ? metadata.kind.stem(of: name) ?? name : name
    if metadata.hasUnit(atEndOf: stem) { metrics.writeField(5, metadata.unit) }
    let (length, head) = (ByteSink(capacity: 64), ByteSink(capacity: 256))
    head.writeField(1, name)
    if !metadata.help.isEmpty { head.writeField(2, metadata.help) }
    head.writeField(3, metadata.kind.protobufType)
    length.writeVarint(UInt64(head.count + metrics.count))
    return [length, head, metrics]
  }

  /// Copies messages and adds the label that identifies the scrape target. Label order is
  /// irrelevant.
  private func copyMetrics(_ selection: SampleSelection) {
    let exposition = selection.exposition
    let added = ByteSink(capacity: 256)
    if let label = selection.sourceLabel { added.writeLabel(label) }
    var needsEncoding: SampleRecord.Flags = .reservedLabel
    if rules.escaping != .allowUTF8 { needsEncoding.insert(.quotedNames) }
    for index in selection.part.records {
      let record = exposition.records[index]
      if record.flags.contains(.duplicate) { continue }
      guard record.flags.isDisjoint(with: needsEncoding) else {
        rewrite(record, selection)
        continue
      }
      family.beginMessage(4, count: record.range.count + added.count)
      exposition.bytes.withUnsafeBufferPointer { bytes in
        if let base = bytes.baseAddress {
          family.append(base + record.range.lowerBound, record.range.count)
        }
      }
      family.append(added)
    }
  }

  /// Re-encodes the labels of a message and its exemplars, and copies its other fields.
  private func rewrite(_ record: SampleRecord, _ selection: SampleSelection) {
    let rewriter = LabelRewriter(rules: rules, sourceLabel: selection.sourceLabel)
    selection.exposition.bytes.withUnsafeBufferPointer { bytes in
      family.writeMessage(4) { rewriter.copy(record.range, of: bytes, as: .metric, to: family) }
    }
  }

  private mutating func convertLines(_ selection: SampleSelection) {
    let kind = metadata.kind
    sample.select(selection, for: kind)
    selection.exposition.bytes.withUnsafeBufferPointer { bytes in
      guard let bytes = bytes.baseAddress else { return }
      for record in selection.exposition.records[selection.part.records] {
        // A `_created` line also sets the creation time in its own family, where it is not a sample.
        let isCreationTime = record.suffix == .created && selection.part.kind == kind
        guard !record.flags.contains(.duplicate),
          isCreationTime || selection.suffixes.contains(record.suffix)
        else { continue }
        let suffix = record.suffix == .created && !isCreationTime ? .none : record.suffix
        sample.read(record, in: bytes, takesBound: suffix.hasBound)
        if kind == .counter {
          counters.add(sample, isCreationTime: isCreationTime, to: family)
        } else if kind.isSimple {
          family.writeMetric(
            kind, labels: sample.labels[...], timestamp: sample.timestamp, value: sample.value)
        } else {
          points.add(sample, suffix)
        }
      }
    }
  }

  /// Writes samples as separate values. This is needed when only part of a histogram or summary is
  /// selected, or its type differs from the family's.
  private func appendAsScalars(_ selection: SampleSelection) {
    let kind = metadata.kind.isSimple ? metadata.kind : .unknown
    let fields = ByteSink(capacity: 256)
    for index in selection.part.records {
      let record = selection.exposition.records[index]
      guard !record.flags.contains(.duplicate),
        let point = selection.exposition.point(record)
      else { continue }
      let originalLabels = selection.exposition.labels(record)
      point.forEachLine(of: selection.part) { line in
        guard selection.suffixes.contains(line.suffix) else { return }
        var labels = originalLabels
        if let (name, bound) = line.bound {
          labels.append(SeriesLabel(name, BoundLabel.text(of: bound)))
        }
        fields.removeAll()
        for label in rules.labels(labels, sourceLabel: selection.sourceLabel) {
          fields.writeLabel(label)
        }
        family.writeMetric(kind, labels: fields[...], timestamp: point.timestamp, value: line.value)
      }
    }
  }
}
