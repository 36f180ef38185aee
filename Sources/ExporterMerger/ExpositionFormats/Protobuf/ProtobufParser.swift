import Prometheus

/// Parses and validates a protobuf scrape response: length-delimited `MetricFamily` messages.
///
/// The result has a record (location and hash) for each `Metric` message, and a part for each run
/// of consecutive metrics of one family. Field numbers are from Prometheus' `metrics.proto`.
struct ProtobufParser {
  struct Result {
    var parts: [ExpositionPart] = []
    var records: [SampleRecord] = []
    /// The number of lines that the samples would have in the text formats.
    var sampleCount = 0
  }

  /// The fields of a `MetricFamily` message.
  private struct Family {
    var name = ""
    var help = ""
    var unit = ""
    var kind = FamilyKind.counter
    /// The byte ranges of its `Metric` messages.
    var metrics: [Range<Int>] = []
  }

  /// The checked names of a metric's labels, and what follows from them.
  private struct LabelNames {
    var places: [(range: Range<Int>, hash: UInt64)] = []
    var texts: [String] = []
    var flags: SampleRecord.Flags = []
  }

  private let bytes: UnsafeBufferPointer<UInt8>
  private let count: Int
  /// The name of the label that will be added to identify the scrape target, or empty.
  private let reservedLabelName: String
  private let limits: ExpositionLimits
  private var result = Result()
  private var familyNumber = 0
  /// The labels of the present metric.
  private var labels: [MetricDecoder.Label] = []
  /// Those of an earlier one. The next metric usually has the same.
  private var names = LabelNames()

  init(
    _ bytes: UnsafeBufferPointer<UInt8>, count: Int, reservedLabel: String,
    limits: ExpositionLimits
  ) {
    self.bytes = bytes
    self.count = count
    reservedLabelName = reservedLabel
    self.limits = limits
  }

  mutating func parse() throws(ExpositionError) -> Result {
    var reader = ProtobufReader(bytes, 0..<count)
    while !reader.isAtEnd {
      familyNumber += 1
      try limits.checkDeadline()
      let family: Family
      do throws(ProtobufError) {
        family = try self.family(try reader.lengthDelimited())
      } catch {
        throw ExpositionError(location: .family(familyNumber), reason: error.reason)
      }
      if !family.metrics.isEmpty { try add(family) }
    }
    return result
  }

  private func family(_ range: Range<Int>) throws(ProtobufError) -> Family {
    guard result.parts.count < limits.families else {
      throw ProtobufError(reason: "more than \(limits.families) families")
    }
    var reader = ProtobufReader(bytes, range)
    var family = Family()
    var type: UInt64 = 0
    while let (fieldNumber, value) = try reader.next() {
      switch fieldNumber {
      case 1: family.name = try reader.text(value.range())
      case 2: family.help = try reader.text(value.range())
      case 3: type = try value.unsigned()
      case 4:
        guard result.records.count + family.metrics.count < limits.samples else {
          throw ProtobufError(reason: "more than \(limits.samples) samples")
        }
        family.metrics.append(try value.range())
      case 5: family.unit = try reader.text(value.range())
      default: break
      }
    }
    // The text formats cannot hold a name with a NUL byte, so it would spoil a merged response.
    guard !family.name.isEmpty, family.name.utf8.count <= limits.nameBytes,
      !family.name.utf8.contains(0)
    else { throw ProtobufError(reason: "the name is empty, too long or has a NUL byte") }
    guard let kind = FamilyKind(protobuf: type) else {
      throw ProtobufError(reason: "the type of metric is unknown")
    }
    family.kind = kind
    return family
  }

  /// Adds the metrics of a family: one part for each run of native histograms or of other values.
  private mutating func add(_ family: Family) throws(ExpositionError) {
    let firstPart = result.parts.count
    let nameHash = SeriesHash.name(family.name, seed: SeriesHash.seeds.name)
    let isQuoted = !LegacyName.accepts(family.name, allowsColon: true)
    var wasNative: Bool?
    for (index, range) in family.metrics.enumerated() {
      if index & 0x3FF == 0 { try limits.checkDeadline() }
      do throws(ProtobufError) {
        labels.removeAll(keepingCapacity: true)
        let point = try MetricDecoder.point(bytes, range, of: family.kind) {
          label throws(ProtobufError) in
          guard labels.count < limits.labelsPerSample else {
            throw ProtobufError(reason: "more than \(limits.labelsPerSample) labels")
          }
          labels.append(label)
        }
        var isNative = false
        if case .histogram(let histogram) = point.content { isNative = histogram.isNative }
        if wasNative != isNative { try beginPart(of: family, isNative: isNative) }
        wasNative = isNative
        try add(point, range, of: family, nameHash: nameHash, isQuoted: isQuoted)
      } catch {
        throw ExpositionError(location: .family(familyNumber), reason: error.reason)
      }
    }
    // Each part ends where the next one begins.
    var end = result.records.count
    for index in (firstPart..<result.parts.count).reversed() {
      let start = result.parts[index].records.lowerBound
      result.parts[index].records = start..<end
      end = start
    }
    guard result.parts.count > firstPart + 1 else { return }
    for index in firstPart..<result.parts.count { result.parts[index].isFromMixedFamily = true }
  }

  private mutating func beginPart(of family: Family, isNative: Bool) throws(ProtobufError) {
    guard result.parts.count < limits.families else {
      throw ProtobufError(reason: "more than \(limits.families) families")
    }
    let names = TextFamily(family.name, family.kind, in: .protobuf)
    let next = result.records.count
    var part = ExpositionPart(
      name: family.name, base: names.base, declared: family.name, kind: family.kind,
      normalizedLabel: family.kind.normalizedLabel, records: next..<next)
    part.help = family.help
    part.unit = family.unit
    part.suffixes = names.suffixes
    part.isNative = isNative
    result.parts.append(part)
  }

  private mutating func add(
    _ point: MetricPoint, _ range: Range<Int>, of family: Family, nameHash: UInt64, isQuoted: Bool
  ) throws(ProtobufError) {
    guard let base = bytes.baseAddress else { return }
    let hasSameNames = labels.elementsEqual(names.places) { [base] label, known in
      label.name.count == known.range.count
        && ByteWords.equal(
          base + label.name.lowerBound, base + known.range.lowerBound, count: known.range.count)
    }
    if !hasSameNames {
      let copies = labels.map { SeriesLabel($0, in: bytes) }
      names = LabelNames(
        places: labels.map { ($0.name, hash($0.name, in: base, seed: SeriesHash.seeds.name)) },
        texts: copies.map(\.name), flags: try check(copies))
    }
    var flags = names.flags.union(isQuoted ? .quotedNames : [])
    for exemplar in point.exemplars {
      flags.formUnion(try check(exemplar.labels).intersection(.quotedNames))
    }
    if let bound = family.kind.boundLabel, names.texts.contains(bound) {
      throw ProtobufError(
        reason: "a histogram has the label 'le', or a summary the label 'quantile'")
    }
    var sum = UInt64(bitPattern: point.timestamp ?? 0)
    // A label with an empty value counts as absent.
    for index in labels.indices where !labels[index].value.isEmpty {
      let value = hash(labels[index].value, in: base, seed: SeriesHash.seeds.value)
      sum &+= SeriesHash.fold(names.places[index].hash, value)
    }
    result.sampleCount += point.lineCount
    result.records.append(
      SampleRecord(
        start: UInt32(truncatingIfNeeded: range.lowerBound),
        end: UInt32(truncatingIfNeeded: range.upperBound), labels: 0, suffix: .none,
        flags: flags, hash: SeriesHash.series(name: nameHash, labels: sum)))
  }

  private func hash(_ text: Range<Int>, in base: UnsafePointer<UInt8>, seed: UInt64) -> UInt64 {
    SeriesHash.name(base + text.lowerBound, count: text.count, seed: seed)
  }

  /// Rejects invalid or repeated label names, and returns the flags that the names give a sample.
  private func check(_ labels: [SeriesLabel]) throws(ProtobufError) -> SampleRecord.Flags {
    var flags: SampleRecord.Flags = []
    var names: Set<ByteExactString> = []
    for label in labels {
      guard !label.name.isEmpty, label.name.utf8.count <= limits.nameBytes,
        label.name != "__name__", !label.name.utf8.contains(0)
      else {
        throw ProtobufError(reason: "a label name is empty, too long, __name__ or has a NUL byte")
      }
      guard names.insert(ByteExactString(label.name)).inserted else {
        throw ProtobufError(reason: "a label name is repeated")
      }
      if !LegacyName.accepts(label.name, allowsColon: false) { flags.insert(.quotedNames) }
      if label.name == reservedLabelName { flags.insert(.reservedLabel) }
    }
    return flags
  }
}
