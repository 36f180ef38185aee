import Prometheus

/// Writes scraped samples in the Prometheus text format 0.0.4 or OpenMetrics 1.0.
///
/// The input is a parsed scrape response (`exposition`). A `part` is a run of its samples of one
/// family, a `record` locates one sample in its bytes, and a `point` is a decoded protobuf
/// `Metric`. The source label is added to each sample to identify its scrape target.
struct TextWriter {
  private let output: NegotiatedFormat
  private let rules: LabelRules
  private let sink: ByteSink
  /// The kind of the family that is being written.
  private var kind = FamilyKind.unknown

  init(_ output: NegotiatedFormat, sink: ByteSink) {
    self.output = output
    self.sink = sink
    rules = LabelRules(escaping: output.escaping)
  }

  private var format: ExpositionFormat { output.format }
  private var isOpenMetrics: Bool { format == .openMetrics }

  mutating func writeMetadata(_ metadata: FamilyMetadata) {
    kind = metadata.kind
    let name = metadata.name(in: output)
    if !metadata.help.isEmpty {
      writeComment("# HELP ", name)
      writeEscaped(metadata.help, quotes: isOpenMetrics)
      sink.append(UInt8(ascii: "\n"))
    }
    writeComment("# TYPE ", name)
    sink.append(metadata.kind(in: output).typeName(in: format))
    sink.append(UInt8(ascii: "\n"))
    if isOpenMetrics, metadata.hasUnit(atEndOf: name) {
      writeComment("# UNIT ", name)
      sink.append(metadata.unit)
      sink.append(UInt8(ascii: "\n"))
    }
  }

  private func writeComment(_ start: StaticString, _ name: String) {
    sink.append(start)
    if isLegacy(name) { sink.append(name) } else { writeQuoted(name) }
    sink.append(UInt8(ascii: " "))
  }

  private func writeLine(
    name: String, labels: [SeriesLabel], value: String, timestamp: String?,
    exemplar: SampleLine.Exemplar?
  ) {
    let isQuoted = !isLegacy(name)
    if !isQuoted { sink.append(name) }
    if isQuoted || !labels.isEmpty {
      sink.append(UInt8(ascii: "{"))
      if isQuoted { writeQuoted(name) }
      writeLabels(labels, isFirst: !isQuoted)
      sink.append(UInt8(ascii: "}"))
    }
    sink.append(UInt8(ascii: " "))
    sink.append(value)
    if let timestamp {
      sink.append(UInt8(ascii: " "))
      sink.append(timestamp)
    }
    if let exemplar, isOpenMetrics {
      sink.append(" # {")
      writeLabels(rules.labels(exemplar.labels, sourceLabel: nil), isFirst: true)
      sink.append("} ")
      sink.append(exemplar.value)
      if let timestamp = exemplar.timestamp {
        sink.append(UInt8(ascii: " "))
        sink.append(timestamp)
      }
    }
    sink.append(UInt8(ascii: "\n"))
  }

  private func writeLabels(_ labels: [SeriesLabel], isFirst: Bool) {
    var isFirst = isFirst
    for label in labels {
      if !isFirst { sink.append(UInt8(ascii: ",")) }
      isFirst = false
      if LegacyName.accepts(label.name, allowsColon: false) {
        sink.append(label.name)
      } else {
        writeQuoted(label.name)
      }
      sink.append(UInt8(ascii: "="))
      writeQuoted(label.value)
    }
  }

  /// Encodes a label as `name="value"`.
  static func text(of label: SeriesLabel) -> [UInt8] {
    let sink = ByteSink()
    let writer = TextWriter(NegotiatedFormat(.text, escaping: .allowUTF8), sink: sink)
    writer.writeLabels([label], isFirst: true)
    return sink.bytes
  }

  private func isLegacy(_ name: String) -> Bool {
    LegacyName.accepts(name, allowsColon: true)
  }

  private func writeQuoted(_ text: String) {
    sink.append(UInt8(ascii: "\""))
    writeEscaped(text, quotes: true)
    sink.append(UInt8(ascii: "\""))
  }

  private func writeEscaped(_ text: String, quotes: Bool) {
    sink.append(ExpositionEncoder.escaped(text, quotes: quotes))
  }

  /// Writes samples until the sink holds `limit` bytes, and returns the index to resume at.
  func writeSamples(_ selection: SampleSelection, from start: Int, limit: Int) -> Int {
    if selection.exposition.format == .protobuf {
      return writePoints(selection, from: start, limit: limit)
    }
    return writeLines(selection, from: start, limit: limit)
  }

  /// Copies lines, with the source label between the name and the other labels.
  private func writeLines(_ selection: SampleSelection, from start: Int, limit: Int) -> Int {
    let exposition = selection.exposition
    var needsEncoding: SampleRecord.Flags = [.irregular, .reservedLabel, .quotedNames, .duplicate]
    if exposition.format != format { needsEncoding.formUnion([.timestamp, .exemplar]) }
    let label = selection.sourceLabel.map(Self.text(of:)) ?? []
    let selectsAll = selection.part.suffixes.isSubset(of: selection.suffixes)
    let bound = labelToNormalize(in: selection.part).map { Array($0.utf8) }
    return exposition.bytes.withUnsafeBufferPointer { bytes in
      exposition.records.withUnsafeBufferPointer { records in
        label.withUnsafeBufferPointer { label in
          var index = start
          guard let bytes = bytes.baseAddress else { return selection.part.records.upperBound }
          while index < selection.part.records.upperBound, sink.count < limit {
            let record = records[index]
            index &+= 1
            if !selectsAll, !selection.suffixes.contains(record.suffix) { continue }
            if !record.flags.isDisjoint(with: needsEncoding) {
              if !record.flags.contains(.duplicate) { writeLine(record, selection) }
              continue
            }
            if let bound, Self.mayHaveLabel(bound, record, bytes) {
              writeLine(record, selection)
              continue
            }
            copy(record, bytes, label)
          }
          return index
        }
      }
    }
  }

  /// The label (`le` or `quantile`) whose number format the scraper would normalize if it scraped
  /// the target directly, but not in the family that is being written.
  private func labelToNormalize(in part: ExpositionPart) -> String? {
    guard output.normalizesBounds, part.normalizedLabel != kind.normalizedLabel else { return nil }
    return part.normalizedLabel
  }

  /// Whether a line in canonical form contains `name` followed by `=`.
  private static func mayHaveLabel(
    _ name: [UInt8], _ record: SampleRecord, _ bytes: UnsafePointer<UInt8>
  ) -> Bool {
    for index in record.range.dropFirst(name.count) where bytes[index] == UInt8(ascii: "=") {
      let before = UnsafeBufferPointer(start: bytes + (index - name.count), count: name.count)
      if before.elementsEqual(name) { return true }
    }
    return false
  }

  private func copy(
    _ record: SampleRecord, _ bytes: UnsafePointer<UInt8>, _ label: UnsafeBufferPointer<UInt8>
  ) {
    let start = Int(record.start)
    let length = Int(record.end) &- start
    sink.reserve(length &+ label.count &+ 4)
    guard let text = label.baseAddress, label.count > 0 else {
      sink.append(bytes + start, length)
      sink.append(UInt8(ascii: "\n"))
      return
    }
    let offset = Int(record.labels)
    let hasNoBraces = record.flags.contains(.noBraces)
    sink.append(bytes + start, offset)
    if hasNoBraces { sink.append(UInt8(ascii: "{")) }
    sink.append(text, label.count)
    sink.append(hasNoBraces ? UInt8(ascii: "}") : UInt8(ascii: ","))
    sink.append(bytes + start + offset, length &- offset)
    sink.append(UInt8(ascii: "\n"))
  }

  /// Re-encodes a line that cannot be copied.
  private func writeLine(_ record: SampleRecord, _ selection: SampleSelection) {
    var line = selection.exposition.line(record)
    if let name = labelToNormalize(in: selection.part) {
      BoundLabel.normalize(name, in: &line.labels)
    }
    let isFromOpenMetrics = selection.exposition.format == .openMetrics
    let milliseconds = line.milliseconds(isFromOpenMetrics)
    guard canEncode(milliseconds) else { return }
    writeLine(
      name: rules.name(of: selection.part, record.suffix),
      labels: rules.labels(line.labels, sourceLabel: selection.sourceLabel), value: line.value,
      timestamp: isFromOpenMetrics && isOpenMetrics
        ? line.timestamp : milliseconds.map(text(ofTime:)),
      exemplar: line.exemplar)
  }

  /// Whether the format allows this timestamp. In text 0.0.4, a negative one makes Prometheus
  /// reject the whole response. In the other formats it skips only the sample.
  private func canEncode(_ milliseconds: Int64?) -> Bool { isOpenMetrics || milliseconds ?? 0 >= 0 }

  private func text(ofTime milliseconds: Int64) -> String {
    isOpenMetrics ? UnixTime(milliseconds: milliseconds).text : String(milliseconds)
  }

  private func writePoints(_ selection: SampleSelection, from start: Int, limit: Int) -> Int {
    var index = start
    while index < selection.part.records.upperBound, sink.count < limit {
      let record = selection.exposition.records[index]
      index += 1
      guard !record.flags.contains(.duplicate),
        let point = selection.exposition.point(record), canEncode(point.timestamp)
      else { continue }
      let labels = rules.labels(point.labels, sourceLabel: selection.sourceLabel)
      let timestamp = point.timestamp.map(text(ofTime:))
      for line in point.lines(of: selection.part)
      where selection.suffixes.contains(line.suffix) {
        var all = labels
        if let (name, bound) = line.bound {
          all.append(SeriesLabel(name, BoundLabel.text(of: bound)))
        }
        writeLine(
          name: rules.name(of: selection.part, line.suffix), labels: all,
          value: ExpositionEncoder.text(of: line.value), timestamp: timestamp,
          exemplar: line.exemplar.map(Self.text(of:)))
      }
    }
    return index
  }

  private static func text(of exemplar: MetricPoint.Exemplar) -> SampleLine.Exemplar {
    SampleLine.Exemplar(
      labels: exemplar.labels, value: ExpositionEncoder.text(of: exemplar.value),
      timestamp: exemplar.timestamp?.text)
  }
}
