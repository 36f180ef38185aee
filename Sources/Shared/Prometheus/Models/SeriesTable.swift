/// An open-addressing hash table that finds duplicate series.
///
/// It starts with the parser's fast hashes. A source could choose labels that collide, so after too
/// many probes all records are rehashed with Swift's SipHash and the search restarts.
package struct SeriesTable {
  /// A reference to a sample. `record` is its index plus one; 0 marks a free slot.
  private struct Slot {
    var record: UInt32 = 0
    var exposition: UInt16 = 0
    /// The upper bits of the hash, which rule out most slots without reading their record.
    var tag: UInt16 = 0
  }

  private var slots: [Slot]
  private let mask: Int
  /// The number of probes left before the search gives up on the fast hashes.
  private var probeBudget: Int

  private init(samples: Int, probeBudget: Int) {
    var size = 16
    while size < samples * 2 { size *= 2 }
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

  /// Marks samples whose series occurs in an earlier exposition. Use it when no label distinguishes
  /// the sources.
  ///
  /// - Returns: The number of marked samples per exposition.
  package static func markDuplicates(
    across expositions: inout [Exposition], _ limits: ExpositionLimits = ExpositionLimits()
  ) throws(ExpositionError) -> [Int] {
    let samples = expositions.reduce(0) { $0 + $1.records.count }
    var found: [[Int]]
    if let fast = try duplicates(in: expositions, samples, probeBudget: 1000 + samples * 16, limits)
    {
      found = fast
    } else {
      for number in expositions.indices { try expositions[number].rehash(limits) }
      found = try duplicates(in: expositions, samples, probeBudget: .max, limits) ?? []
    }
    var counts: [Int] = []
    for (number, found) in found.enumerated() {
      counts.append(found.reduce(0) { $0 + expositions[number].lineCount($1) })
      for index in found { expositions[number].records[index].flags.insert(.duplicate) }
    }
    return counts
  }

  /// Returns the indices of the duplicates per exposition, or nil after too many collisions.
  private static func duplicates(
    in expositions: [Exposition], _ samples: Int, probeBudget: Int, _ limits: ExpositionLimits
  ) throws(ExpositionError) -> [[Int]]? {
    var table = SeriesTable(samples: samples, probeBudget: probeBudget)
    var found: [[Int]] = []
    for number in expositions.indices {
      guard let next = try table.duplicates(in: expositions, number, limits) else { return nil }
      found.append(next)
    }
    return found
  }

  /// Inserts one exposition's samples. Returns its duplicates, or nil after too many collisions.
  private mutating func duplicates(
    in expositions: [Exposition], _ number: Int, _ limits: ExpositionLimits
  ) throws(ExpositionError) -> [Int]? {
    let exposition = expositions[number]
    var found: [Int] = []
    for index in exposition.records.indices {
      if index & 0x3FF == 0 { try limits.checkDeadline() }
      let record = exposition.records[index]
      if record.flags.contains(.duplicate) { continue }
      let tag = UInt16(truncatingIfNeeded: record.hash >> 16)
      var position = Int(record.hash) & mask
      while slots[position].record != 0 {
        let slot = slots[position]
        if slot.tag == tag {
          let other = Int(slot.exposition)
          let otherIndex = Int(slot.record) - 1
          if expositions[other].records[otherIndex].hash == record.hash {
            if exposition.series(index) == expositions[other].series(otherIndex) {
              found.append(index)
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
      if slots[position].record == 0 {
        slots[position] = Slot(
          record: UInt32(index) + 1, exposition: UInt16(truncatingIfNeeded: number), tag: tag)
      }
    }
    return found
  }
}

/// The identity of a sample: two samples with equal values of this type are duplicates.
struct Series: Hashable {
  let name: ByteExactString
  /// The labels in sorted order, without those that have an empty value.
  let labels: [SeriesLabel]
  let timestamp: String?
  /// Set for a histogram or summary in protobuf, whose samples have other names than a value's.
  var compositeKind: FamilyKind?

  init(_ name: String, _ labels: [SeriesLabel], timestamp: String? = nil) {
    self.name = ByteExactString(name)
    self.labels = labels.filter { !$0.value.isEmpty }.sorted()
    self.timestamp = timestamp
  }
}

extension Exposition {
  func series(_ index: Int) -> Series {
    let record = records[index]
    guard format != .protobuf else {
      let message = point(record)
      let family = part(of: index)
      var series = Series(
        family?.name ?? "", message?.labels ?? [],
        timestamp: message?.timestamp.map { String($0) })
      if let kind = family?.kind, !kind.isSimple { series.compositeKind = kind }
      return series
    }
    let line = line(record)
    return Series(line.name, line.labels, timestamp: line.timestamp)
  }

  /// The number of lines that a record has in the text formats.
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

  /// Finds the part that contains a record, by binary search.
  private func part(of index: Int) -> ExpositionPart? {
    var (low, high) = (0, parts.count)
    while low < high {
      let middle = (low + high) / 2
      if parts[middle].records.upperBound <= index { low = middle + 1 } else { high = middle }
    }
    return low < parts.count ? parts[low] : nil
  }
}
