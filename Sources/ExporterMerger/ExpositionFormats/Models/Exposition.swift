/// A validated scrape response (the body of `GET /metrics`, which Prometheus calls an exposition):
/// the original bytes and the location of each sample in them.
///
/// Only family metadata is copied out. A sample is parsed again if it must be re-encoded.
package struct Exposition: Sendable {
  package let format: ExpositionFormat
  /// The runs of consecutive samples of one metric family, in input order. None is empty.
  package internal(set) var parts: [ExpositionPart]
  /// The number of samples that repeat an earlier name, labels and timestamp. They are not written.
  package internal(set) var duplicates = 0

  /// The input, followed by ``ByteWords/padding`` bytes.
  let bytes: [UInt8]
  /// The location and hash of each sample in `bytes`.
  var records: [SampleRecord]

  /// The number of samples that will be written. A protobuf histogram or summary counts as several.
  package internal(set) var sampleCount = 0

  /// Parses and validates a scrape response.
  ///
  /// - Parameters:
  ///   - bytes: The response body. 16 bytes of spare capacity avoid a copy.
  ///   - format: The format of the body.
  ///   - reservedLabel: The name of a label that will be added to each sample, or empty. An
  ///     existing label with this name is renamed on output.
  ///   - limits: The size limits and the deadline.
  /// - Throws: ``ExpositionError`` if the input is invalid or exceeds a limit, or the task is
  ///   cancelled.
  package init(
    parsing bytes: consuming [UInt8], format: ExpositionFormat, reservedLabel: String = "",
    limits: ExpositionLimits = ExpositionLimits()
  ) throws(ExpositionError) {
    let count = bytes.count
    var bytes = bytes
    // The last line may have no newline.
    bytes.append(UInt8(ascii: "\n"))
    bytes.append(contentsOf: repeatElement(0, count: ByteWords.padding - 1))
    switch format {
    case .text, .openMetrics:
      let result = try bytes.withUnsafeBufferPointer {
        (buffer) throws(ExpositionError) -> TextParser.Result in
        var parser = TextParser(
          buffer, count: count, format: format, reservedLabel: reservedLabel, limits: limits)
        return try parser.parse()
      }
      parts = result.parts
      records = result.records
    case .protobuf:
      let result = try bytes.withUnsafeBufferPointer {
        (buffer) throws(ExpositionError) -> ProtobufParser.Result in
        var parser = ProtobufParser(
          buffer, count: count, reservedLabel: reservedLabel, limits: limits)
        return try parser.parse()
      }
      parts = result.parts
      records = result.records
      sampleCount = result.sampleCount
    }
    self.bytes = bytes
    self.format = format
    let expanded = format == .protobuf ? sampleCount : records.count
    duplicates = try SeriesTable.markDuplicates(in: &self, limits)
    sampleCount = expanded - duplicates
  }

  /// Decodes the values in the protobuf `Metric` message of a sample.
  func point(_ record: SampleRecord) -> MetricPoint? {
    bytes.withUnsafeBufferPointer { try? MetricDecoder.point($0, record.range, of: nil) { _ in } }
  }

  /// The labels of a protobuf sample.
  func labels(_ record: SampleRecord) -> [SeriesLabel] {
    var labels: [SeriesLabel] = []
    bytes.withUnsafeBufferPointer { bytes in
      _ = try? MetricDecoder.point(bytes, record.range, of: nil) {
        labels.append(SeriesLabel($0, in: bytes))
      }
    }
    return labels
  }

  /// Marks samples as duplicates if their series would collide with one of `other` in a response.
  ///
  /// `label` is added to this exposition's samples on output, but not to those of `other`.
  ///
  /// - Returns: The number of marked samples.
  package mutating func markDuplicates(of other: Exposition, label: SeriesLabel?) -> Int {
    let names = Set(other.parts.map { ByteExactString($0.name) })
    let overlapping = parts.filter { names.contains(ByteExactString($0.name)) }
    if overlapping.isEmpty { return 0 }
    let taken = Set(other.records.indices.map { other.series($0) })
    let rules = LabelRules(escaping: .allowUTF8)
    var count = 0
    for part in overlapping {
      for index in part.records where !records[index].flags.contains(.duplicate) {
        let record = records[index]
        let originalLabels = format == .protobuf ? labels(record) : line(record).labels
        let name = format == .protobuf ? part.name : part.base + record.suffix.text
        if taken.contains(Series(name, rules.labels(originalLabels, sourceLabel: label))) {
          records[index].flags.insert(.duplicate)
          count += lineCount(index)
        }
      }
    }
    return count
  }
}

/// A run of consecutive samples of one metric family.
package struct ExpositionPart: Sendable {
  /// The family name in text 0.0.4 and protobuf. A counter's name includes `_total`.
  package let name: String
  /// The common prefix of the sample names: `name` without `_total` or `_info`.
  package let base: String
  /// The family name as the scrape target declared it.
  let declared: String
  package let kind: FamilyKind
  /// The label that Prometheus 3 normalizes in these samples when it scrapes the target directly.
  ///
  /// In text this depends on the last `# TYPE` line, even if that line is about another family.
  package let normalizedLabel: String?
  /// Whether the samples are native histograms.
  package internal(set) var isNative = false
  /// Whether the part is from a protobuf family that has both native and classic histograms.
  package internal(set) var isFromMixedFamily = false
  /// The help text with escapes resolved, or empty.
  package internal(set) var help = ""
  /// The unit, or empty.
  package internal(set) var unit = ""
  /// The suffixes that occur in the sample names.
  package internal(set) var suffixes: SampleSuffixes = []
  /// The indices of the samples in the exposition.
  package internal(set) var records: Range<Int>
}
