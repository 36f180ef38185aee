/// Writes scraped samples as protobuf `MetricFamily` messages, with the field numbers of
/// Prometheus' `metrics.proto`. Each message is buffered whole, because its length comes first.
///
/// The input is a parsed scrape response (`exposition`). A `part` is a run of its samples of one
/// family, a `record` locates one sample in its bytes, and a `point` holds the values of one
/// series.
struct ProtobufFamilyWriter {
  private let rules: LabelRules
  private let normalizesBounds: Bool
  private let sink: ByteSink
  /// The current family, its encoded fields and its number of metrics.
  private var metadata = FamilyMetadata(name: "", kind: .unknown)
  private let family = ByteSink()
  private var metrics = 0
  /// Collects the family's text samples from all scrape targets.
  private var assembler = PointAssembler(.unknown)

  init(_ output: NegotiatedFormat, sink: ByteSink) {
    rules = LabelRules(escaping: output.escaping)
    normalizesBounds = output.normalizesBounds
    self.sink = sink
  }

  mutating func begin(_ metadata: FamilyMetadata) {
    assembler = PointAssembler(metadata.kind)
    open(metadata, name: rules.escaping.escape(metric: metadata.name))
  }

  private mutating func open(_ metadata: FamilyMetadata, name: String) {
    self.metadata = metadata
    if !metadata.hasUnit(
      atEndOf: metadata.kind == .counter ? metadata.kind.stem(of: name) ?? name : name)
    {
      self.metadata.unit = ""
    }
    metrics = 0
    family.removeAll()
    family.writeField(1, name)
    if !metadata.help.isEmpty { family.writeField(2, metadata.help) }
    family.writeField(3, metadata.kind.protobufType)
  }

  mutating func append(_ selection: SampleSelection) {
    let part = selection.part
    if selection.exposition.format != .protobuf {
      return groupMetrics(selection)
    }
    if let point = assembler.takePending() { append(point) }
    if part.suffixes.isSubset(of: selection.suffixes),
      part.kind.protobufType == metadata.kind.protobufType
    {
      copyMetrics(selection)
    } else {
      appendAsScalars(selection)
    }
  }

  mutating func end() {
    for point in assembler.finish() { append(point) }
    close()
    // Samples that fit no message become untyped families of their own.
    let (base, ungrouped) = (
      metadata.kind.stem(of: metadata.name) ?? metadata.name, assembler.ungrouped
    )
    for suffix in SampleSuffix.allCases {
      guard let points = ungrouped[suffix] else { continue }
      let name = rules.escaping.escape(metric: base) + suffix.text
      open(FamilyMetadata(name: name, kind: .unknown), name: name)
      for point in points { append(point) }
      close()
    }
    assembler = PointAssembler(.unknown)
  }

  private func close() {
    if metrics == 0 { return }
    if !metadata.unit.isEmpty { family.writeField(5, metadata.unit) }
    sink.writeVarint(UInt64(family.count))
    sink.append(family)
  }

  /// Copies messages and adds the label that identifies the scrape target. Label order is
  /// irrelevant.
  private mutating func copyMetrics(_ selection: SampleSelection) {
    let exposition = selection.exposition
    let added = ByteSink(capacity: 256)
    if let label = selection.sourceLabel { added.writeLabel(1, label) }
    var needsEncoding: SampleRecord.Flags = .reservedLabel
    if rules.escaping != .allowUTF8 { needsEncoding.insert(.quotedNames) }
    for index in selection.part.records {
      let record = exposition.records[index]
      if record.flags.contains(.duplicate) { continue }
      metrics += 1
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
      family.writeField(4, rewriter.copy(record.range, of: bytes, as: .metric))
    }
  }

  private mutating func groupMetrics(_ selection: SampleSelection) {
    let isOpenMetrics = selection.exposition.format == .openMetrics
    for index in selection.part.records {
      let record = selection.exposition.records[index]
      // A `_created` line also sets the creation time in its own family, where it is not a sample.
      let isCreationTime = record.suffix == .created && selection.part.kind == metadata.kind
      guard !record.flags.contains(.duplicate),
        isCreationTime || selection.suffixes.contains(record.suffix)
      else { continue }
      var line = selection.exposition.line(record)
      if normalizesBounds, let name = selection.part.normalizedLabel {
        BoundLabel.normalize(name, in: &line.labels)
      }
      line.labels = rules.labels(line.labels, sourceLabel: selection.sourceLabel)
      if let exemplar = line.exemplar {
        line.exemplar?.labels = rules.labels(exemplar.labels, sourceLabel: nil)
      }
      let isValue = record.suffix == .created && !isCreationTime
      let suffix: SampleSuffix = isValue ? .none : record.suffix
      let done = assembler.add(line, suffix, isOpenMetrics: isOpenMetrics)
      if let done { append(done) }
    }
  }

  /// Writes samples as separate values. This is needed when only part of a histogram or summary is
  /// selected, or its type differs from the family's.
  private mutating func appendAsScalars(_ selection: SampleSelection) {
    for index in selection.part.records {
      let record = selection.exposition.records[index]
      guard !record.flags.contains(.duplicate),
        let point = selection.exposition.point(record)
      else { continue }
      for line in point.lines(of: selection.part)
      where selection.suffixes.contains(line.suffix) {
        var single = point
        if let (name, bound) = line.bound {
          single.labels.append(SeriesLabel(name, BoundLabel.text(of: bound)))
        }
        single.content = .value(line.value, exemplar: nil, created: nil)
        single.labels = rules.labels(single.labels, sourceLabel: selection.sourceLabel)
        append(single)
      }
    }
  }

  private mutating func append(_ point: MetricPoint) {
    let message = ByteSink(capacity: 512)
    message.writeMetric(point, metadata.kind)
    family.writeField(4, message)
    metrics += 1
  }
}
