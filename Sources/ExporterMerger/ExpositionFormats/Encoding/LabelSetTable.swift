/// The labels of a series as protobuf fields. Equality does not depend on their order.
struct EncodedLabels: Equatable {
  let bytes: UnsafeBufferPointer<UInt8>

  /// A hash that does not depend on the order, and resists collision attacks.
  var hash: Int {
    var sum = 0
    forEachField { field in
      var hasher = Hasher()
      hasher.combine(bytes: UnsafeRawBufferPointer(field))
      sum &+= hasher.finalize()
    }
    return sum
  }

  static func == (lhs: EncodedLabels, rhs: EncodedLabels) -> Bool {
    guard lhs.bytes.count == rhs.bytes.count else { return false }
    return lhs.bytes.equals(rhs.bytes) || lhs.hash == rhs.hash && lhs.fields == rhs.fields
  }

  private var fields: Set<[UInt8]> {
    var fields: Set<[UInt8]> = []
    forEachField { fields.insert(Array($0)) }
    return fields
  }

  private func forEachField(_ body: (UnsafeBufferPointer<UInt8>) -> Void) {
    var reader = ProtobufReader(bytes, 0..<bytes.count)
    var start = 0
    while (try? reader.next()) != nil {
      body(UnsafeBufferPointer(rebasing: bytes[start..<reader.position]))
      start = reader.position
    }
  }
}

/// Numbers distinct sets of labels from 0, in the order of their first occurrence.
struct LabelSetTable {
  private let storage = ByteSink()
  private var ranges: [Range<Int>] = []
  /// The numbers by hash. A set whose hash is taken uses the next free one.
  private var numbers: [Int: Int] = [:]
  private var lastNumber = 0

  /// The set as it first occurred. The bytes are valid until the next insertion.
  subscript(_ number: Int) -> EncodedLabels { EncodedLabels(bytes: storage[ranges[number]]) }

  /// Returns the number of a set, and inserts the set if it is new.
  mutating func number(of labels: EncodedLabels) -> Int {
    // A line usually belongs to the same series as the line before, or to the next series.
    for number in lastNumber..<min(lastNumber + 2, ranges.count)
    where self[number].bytes.equals(labels.bytes) {
      lastNumber = number
      return number
    }
    var hash = labels.hash
    while let number = numbers[hash] {
      lastNumber = number
      if self[number] == labels { return number }
      hash &+= 1
    }
    lastNumber = ranges.count
    numbers[hash] = lastNumber
    ranges.append(storage.store(labels.bytes))
    return lastNumber
  }

  mutating func removeAll() {
    storage.removeAll()
    (ranges, numbers, lastNumber) = ([], [:], 0)
  }
}
