/// An open-addressing hash table that finds duplicate series in scrape responses, so that a merged
/// response contains each series only once.
///
/// An ``Exposition`` is one parsed scrape response, and its `records` hold the location and hash of
/// each sample. The search starts with the parser's fast hashes. A scrape target could choose
/// labels that collide, so after too many collisions all samples are rehashed with Swift's SipHash
/// and the search restarts.
package struct SeriesTable {
  /// A table entry, which refers to one sample of one response.
  private struct Slot {
    /// The sample's index plus one; 0 if the entry is empty.
    var sampleNumber: UInt32 = 0
    var expositionIndex: UInt16 = 0
    /// The upper bits of the hash, which rule out most entries without reading their sample.
    var upperHashBits: UInt16 = 0
  }

  private var slots: [Slot]
  private let mask: Int
  /// The number of linear probing steps left before the search gives up on the fast hashes.
  private var probeBudget: Int

  private init(sampleCount: Int, probeBudget: Int) {
    var size = 16
    while size < sampleCount * 2 { size *= 2 }
    slots = Array(repeating: Slot(), count: size)
    mask = size - 1
    self.probeBudget = probeBudget
  }

  /// Marks repeated series in one exposition and returns the number of marked samples.
  static func markDuplicates(
    in exposition: inout Exposition, _ limits: ExpositionLimits
  ) throws(ExpositionError) -> Int {
    var expositions = [exposition]
    // Drop the second reference, so that the records are modified without a copy.
    exposition.records = []
    let counts = try markDuplicates(across: &expositions, limits)
    exposition.records = expositions[0].records
    return counts[0]
  }

  /// Marks samples whose series occurs in an earlier response. Use it when no label distinguishes
  /// the scrape targets.
  ///
  /// - Returns: The number of marked samples per response.
  package static func markDuplicates(
    across expositions: inout [Exposition], _ limits: ExpositionLimits = ExpositionLimits()
  ) throws(ExpositionError) -> [Int] {
    let sampleCount = expositions.reduce(0) { $0 + $1.records.count }
    var duplicateIndices: [[Int]]
    if let fast = try duplicates(
      in: expositions, sampleCount, probeBudget: 1000 + sampleCount * 16, limits)
    {
      duplicateIndices = fast
    } else {
      for expositionIndex in expositions.indices { try expositions[expositionIndex].rehash(limits) }
      duplicateIndices =
        try duplicates(in: expositions, sampleCount, probeBudget: .max, limits) ?? []
    }
    var counts: [Int] = []
    for (expositionIndex, duplicateIndices) in duplicateIndices.enumerated() {
      counts.append(duplicateIndices.reduce(0) { $0 + expositions[expositionIndex].lineCount($1) })
      for index in duplicateIndices {
        expositions[expositionIndex].records[index].flags.insert(.duplicate)
      }
    }
    return counts
  }

  /// Returns the indices of the duplicates per exposition, or nil after too many collisions.
  private static func duplicates(
    in expositions: [Exposition], _ sampleCount: Int, probeBudget: Int, _ limits: ExpositionLimits
  ) throws(ExpositionError) -> [[Int]]? {
    var table = SeriesTable(sampleCount: sampleCount, probeBudget: probeBudget)
    var duplicateIndices: [[Int]] = []
    for expositionIndex in expositions.indices {
      guard let next = try table.duplicates(in: expositions, expositionIndex, limits) else {
        return nil
      }
      duplicateIndices.append(next)
    }
    return duplicateIndices
  }

  /// Inserts one exposition's samples. Returns its duplicates, or nil after too many collisions.
  private mutating func duplicates(
    in expositions: [Exposition], _ expositionIndex: Int, _ limits: ExpositionLimits
  ) throws(ExpositionError) -> [Int]? {
    let exposition = expositions[expositionIndex]
    var duplicateIndices: [Int] = []
    for index in exposition.records.indices {
      if index & 0x3FF == 0 { try limits.checkDeadline() }
      let record = exposition.records[index]
      if record.flags.contains(.duplicate) { continue }
      let upperHashBits = UInt16(truncatingIfNeeded: record.hash >> 16)
      var position = Int(record.hash) & mask
      while slots[position].sampleNumber != 0 {
        let slot = slots[position]
        if slot.upperHashBits == upperHashBits {
          let otherExposition = Int(slot.expositionIndex)
          let otherIndex = Int(slot.sampleNumber) - 1
          if expositions[otherExposition].records[otherIndex].hash == record.hash {
            if exposition.series(index) == expositions[otherExposition].series(otherIndex) {
              duplicateIndices.append(index)
              break
            }
            // A full comparison costs about as much as 100 probes.
            probeBudget &-= 100
          }
        }
        probeBudget &-= 1
        if probeBudget < 0 { return nil }
        position = (position + 1) & mask
      }
      if slots[position].sampleNumber == 0 {
        slots[position] = Slot(
          sampleNumber: UInt32(index) + 1,
          expositionIndex: UInt16(truncatingIfNeeded: expositionIndex), upperHashBits: upperHashBits
        )
      }
    }
    return duplicateIndices
  }
}

/// The identity of a sample: two samples with equal values of this type are duplicates.
struct Series: Hashable {
  let name: ByteExactString
  /// The labels in sorted order, without those that have an empty value.
  let labels: [SeriesLabel]
  let timestamp: String?
  /// Set for a protobuf histogram or summary. Its samples are named `x_sum`, `x_count` and so on,
  /// so it is not a duplicate of a single value named `x`.
  var compositeKind: FamilyKind?

  init(_ name: String, _ labels: [SeriesLabel], timestamp: String? = nil) {
    self.name = ByteExactString(name)
    self.labels = labels.filter { !$0.value.isEmpty }.sorted()
    self.timestamp = timestamp
  }
}

extension Exposition {
  /// Parses the name, labels and timestamp of the sample at `index`.
  func series(_ index: Int) -> Series {
    let record = records[index]
    guard format != .protobuf else {
      let metric = point(record)
      let family = part(of: index)
      var series = Series(
        family?.name ?? "", labels(record),
        timestamp: metric?.timestamp.map { String($0) })
      if let kind = family?.kind, !kind.isSimple { series.compositeKind = kind }
      return series
    }
    let line = line(record)
    return Series(line.name, line.labels, timestamp: line.timestamp)
  }

  /// The number of text lines for the sample at `index`; several for a protobuf histogram or
  /// summary.
  func lineCount(_ index: Int) -> Int {
    format == .protobuf ? point(records[index])?.lineCount ?? 0 : 1
  }

  /// Replaces all hashes with Swift's, which are slower but resist collision attacks.
  fileprivate mutating func rehash(_ limits: ExpositionLimits) throws(ExpositionError) {
    for index in records.indices {
      if index & 0x3FF == 0 { try limits.checkDeadline() }
      records[index].hash = UInt32(truncatingIfNeeded: series(index).hashValue)
    }
  }

  /// Finds the run of same-family samples that contains the sample at `index`, by binary search.
  private func part(of index: Int) -> ExpositionPart? {
    var (low, high) = (0, parts.count)
    while low < high {
      let middle = (low + high) / 2
      if parts[middle].records.upperBound <= index { low = middle + 1 } else { high = middle }
    }
    return low < parts.count ? parts[low] : nil
  }
}
