import Prometheus

/// Writes scraped samples in the Prometheus text format 0.0.4 or OpenMetrics 1.0.
///
/// The input is a parsed scrape response (`exposition`). A `part` is a run of its samples of one
/// family, a `record` locates one sample in its bytes, and a `point` is a decoded protobuf
/// `Metric`. The source label is added to each sample to identify its scrape target.
struct TextWriter {
  private struct Name {
    let text: String
    let isQuoted: Bool

    init(_ text: String) {
      self.text = text
      isQuoted = !LegacyName.accepts(text, allowsColon: true)
    }
  }

  private let output: NegotiatedFormat
  private let rules: LabelRules
  private let sink: ByteSink
  /// The encoded labels of a series, which all lines of a histogram share.
  private let labels = ByteSink(capacity: 256)
  private var spellings = BoundSpellings()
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
      sink.append(ExpositionEncoder.escaped(metadata.help, quotes: isOpenMetrics))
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
    if Name(name).isQuoted { sink.writeQuoted(name) } else { sink.append(name) }
    sink.append(UInt8(ascii: " "))
  }

  /// Sets the labels of the next lines.
  private func setLabels(_ originalLabels: [SeriesLabel], of selection: SampleSelection) {
    labels.removeAll()
    labels.writeTextLabels(rules.labels(originalLabels, sourceLabel: selection.sourceLabel))
  }

  private mutating func writeLine(
    name: Name, bound: (name: String, value: Double)? = nil, value: String, timestamp: String?,
    exemplar: SampleLine.Exemplar?
  ) {
    let hasLabels = labels.count > 0
    if !name.isQuoted { sink.append(name.text) }
    if name.isQuoted || hasLabels || bound != nil {
      sink.append(UInt8(ascii: "{"))
      if name.isQuoted { sink.writeQuoted(name.text) }
      if name.isQuoted, hasLabels { sink.append(UInt8(ascii: ",")) }
      sink.append(labels)
      if let bound {
        if name.isQuoted || hasLabels { sink.append(UInt8(ascii: ",")) }
        sink.append(bound.name)
        sink.append("=\"" as StaticString)
        spellings.withText(of: bound.value) { [sink] in sink.append($0) }
        sink.append(UInt8(ascii: "\""))
      }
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
      sink.writeTextLabels(rules.labels(exemplar.labels, sourceLabel: nil))
      sink.append("} ")
      sink.append(exemplar.value)
      if let timestamp = exemplar.timestamp {
        sink.append(UInt8(ascii: " "))
        sink.append(timestamp)
      }
    }
    sink.append(UInt8(ascii: "\n"))
  }

  /// Encodes a label as `name="value"`.
  static func text(of label: SeriesLabel) -> [UInt8] {
    let sink = ByteSink()
    sink.writeTextLabels([label])
    return sink.bytes
  }

  /// Writes samples until the sink holds `limit` bytes, and returns the index to resume at.
  mutating func writeSamples(_ selection: SampleSelection, from start: Int, limit: Int) -> Int {
    if selection.exposition.format == .protobuf {
      return writePoints(selection, from: start, limit: limit)
    }
    return writeLines(selection, from: start, limit: limit)
  }

  /// Copies lines, with the source label between the name and the other labels.
  private mutating func writeLines(_ selection: SampleSelection, from start: Int, limit: Int) -> Int
  {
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
  private mutating func writeLine(_ record: SampleRecord, _ selection: SampleSelection) {
    var line = selection.exposition.line(record)
    if let name = labelToNormalize(in: selection.part) {
      BoundLabel.normalize(name, in: &line.labels)
    }
    let isFromOpenMetrics = selection.exposition.format == .openMetrics
    let milliseconds = line.milliseconds(isFromOpenMetrics)
    guard canEncode(milliseconds) else { return }
    setLabels(line.labels, of: selection)
    writeLine(
      name: Name(rules.name(of: selection.part, record.suffix)), value: line.value,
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

  private mutating func writePoints(_ selection: SampleSelection, from start: Int, limit: Int)
    -> Int
  {
    var index = start
    var names = [Name?](repeating: nil, count: SampleSuffix.allCases.count)
    let sourceLabel = ByteSink(capacity: 256)
    sourceLabel.writeTextLabels(selection.sourceLabel.map { [$0] } ?? [])
    let (part, records, labels) = (selection.part, selection.exposition.records, labels)
    selection.exposition.bytes.withUnsafeBufferPointer { bytes in
      while index < part.records.upperBound, sink.count < limit {
        let record = records[index]
        index += 1
        if record.flags.contains(.duplicate) { continue }
        labels.removeAll()
        labels.append(sourceLabel)
        let point = try? MetricDecoder.point(bytes, record.range, of: nil) {
          labels.writeTextLabel($0, in: bytes)
        }
        guard let point, canEncode(point.timestamp) else { continue }
        if !record.flags.isDisjoint(with: [.reservedLabel, .quotedNames]) {
          setLabels(selection.exposition.labels(record), of: selection)
        }
        let timestamp = point.timestamp.map(text(ofTime:))
        point.forEachLine(of: part) { line in
          guard selection.suffixes.contains(line.suffix) else { return }
          let slot = Int(line.suffix.rawValue)
          if names[slot] == nil { names[slot] = Name(rules.name(of: part, line.suffix)) }
          guard let name = names[slot] else { return }
          writeLine(
            name: name, bound: line.bound, value: ExpositionEncoder.text(of: line.value),
            timestamp: timestamp, exemplar: line.exemplar.map(Self.text(of:)))
        }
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

extension ByteSink {
  fileprivate func writeTextLabels(_ labels: [SeriesLabel]) {
    for (index, label) in labels.enumerated() {
      if index > 0 { append(UInt8(ascii: ",")) }
      if LegacyName.accepts(label.name, allowsColon: false) {
        append(label.name)
      } else {
        writeQuoted(label.name)
      }
      append(UInt8(ascii: "="))
      writeQuoted(label.value)
    }
  }

  /// Copies a protobuf label whose name needs no quotes.
  @inline(__always)
  fileprivate func writeTextLabel(
    _ label: MetricDecoder.Label, in bytes: UnsafeBufferPointer<UInt8>
  ) {
    if count > 0 { append(UInt8(ascii: ",")) }
    copyWords(UnsafeBufferPointer(rebasing: bytes[label.name]))
    append(UInt8(ascii: "="))
    let value = UnsafeBufferPointer(rebasing: bytes[label.value])
    let isPlain = value.allSatisfy {
      $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") && $0 != UInt8(ascii: "\n")
    }
    guard isPlain else { return writeQuoted(String(decoding: value, as: UTF8.self)) }
    append(UInt8(ascii: "\""))
    copyWords(value)
    append(UInt8(ascii: "\""))
  }

  /// Appends bytes that are followed by ``ByteWords/padding``.
  @inline(__always)
  private func copyWords(_ bytes: UnsafeBufferPointer<UInt8>) {
    append(count: bytes.count) { ByteWords.copy(bytes, to: $0) }
  }

  fileprivate func writeQuoted(_ text: String) {
    append(UInt8(ascii: "\""))
    append(ExpositionEncoder.escaped(text, quotes: true))
    append(UInt8(ascii: "\""))
  }
}
