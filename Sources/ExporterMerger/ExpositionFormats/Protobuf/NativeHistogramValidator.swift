/// Validates a scraped native histogram by the rules that Prometheus applies when it stores one.
///
/// The fields are forwarded unchanged, and an invalid histogram would fail the whole scrape. Field
/// numbers are those of `Histogram` in Prometheus' `metrics.proto`.
struct NativeHistogramValidator {
  /// The negative or the positive buckets.
  private struct Side {
    /// The number of buckets that the spans cover.
    var spanned: UInt64 = 0
    var hasSpans = false
    /// The number of buckets with an integer delta and with a floating-point count.
    var deltas: UInt64 = 0
    var floats: UInt64 = 0
    /// The count of the last bucket, and the total of all buckets.
    var last: Int64 = 0
    var sum: UInt64 = 0

    var isEmpty: Bool { !hasSpans && deltas == 0 && floats == 0 }
  }

  /// Fields that classic histograms have too. The caller sets them.
  var count: UInt64 = 0
  var floatCount = 0.0
  var sum = 0.0

  private var schema: Int64 = 0
  private var zeroThreshold = 0.0
  private var zeroCount: UInt64 = 0
  private var floatZeroCount = 0.0
  private var negative = Side()
  private var positive = Side()

  private static let wrongType = ProtobufError(
    reason: "a field of a histogram has the wrong wire type")
  private static let tooLarge = ProtobufError(
    reason: "a count of a native histogram is out of range")

  /// Whether Prometheus stores the histogram as a native one.
  var isNative: Bool {
    positive.hasSpans || negative.hasSpans || zeroThreshold > 0 || zeroCount > 0
  }

  mutating func read(
    _ fieldNumber: UInt64, _ value: ProtobufReader.Value, _ bytes: UnsafeBufferPointer<UInt8>
  ) throws(ProtobufError) {
    switch fieldNumber {
    case 5: schema = Self.signed(try value.unsigned())
    case 6: zeroThreshold = try value.double()
    case 7: zeroCount = try value.unsigned()
    case 8: floatZeroCount = try value.double()
    case 9: try Self.span(value, bytes, &negative)
    case 10: try Self.deltas(value, bytes, &negative)
    case 11: try Self.floats(value, bytes, &negative)
    case 12: try Self.span(value, bytes, &positive)
    case 13: try Self.deltas(value, bytes, &positive)
    case 14: try Self.floats(value, bytes, &positive)
    default: break
    }
  }

  /// Decodes a ZigZag-encoded integer.
  private static func signed(_ value: UInt64) -> Int64 {
    Int64(bitPattern: value >> 1) ^ -Int64(bitPattern: value & 1)
  }

  private static func span(
    _ value: ProtobufReader.Value, _ bytes: UnsafeBufferPointer<UInt8>, _ side: inout Side
  ) throws(ProtobufError) {
    var reader = ProtobufReader(bytes, try value.range())
    var offset: Int64 = 0
    var length: UInt64 = 0
    while let (fieldNumber, value) = try reader.next() {
      if fieldNumber == 1 { offset = signed(try value.unsigned()) }
      if fieldNumber == 2 { length = try value.unsigned() }
    }
    guard Int32(exactly: offset) != nil, UInt32(exactly: length) != nil else { throw tooLarge }
    guard !side.hasSpans || offset >= 0 else {
      throw ProtobufError(reason: "a span of a native histogram overlaps the previous span")
    }
    side.hasSpans = true
    side.spanned += length
  }

  private static func deltas(
    _ value: ProtobufReader.Value, _ bytes: UnsafeBufferPointer<UInt8>, _ side: inout Side
  ) throws(ProtobufError) {
    switch value {
    case .varint(let delta): try add(signed(delta), to: &side)
    case .bytes(let range):
      var reader = ProtobufReader(bytes, range)
      while !reader.isAtEnd { try add(signed(try reader.varint()), to: &side) }
    default: throw wrongType
    }
  }

  private static func add(_ delta: Int64, to side: inout Side) throws(ProtobufError) {
    let (last, isTooLarge) = side.last.addingReportingOverflow(delta)
    guard !isTooLarge else { throw tooLarge }
    guard last >= 0 else {
      throw ProtobufError(reason: "a bucket of a native histogram is negative")
    }
    let (sum, isSumTooLarge) = side.sum.addingReportingOverflow(UInt64(last))
    guard !isSumTooLarge else { throw tooLarge }
    (side.last, side.sum) = (last, sum)
    side.deltas += 1
  }

  private static func floats(
    _ value: ProtobufReader.Value, _ bytes: UnsafeBufferPointer<UInt8>, _ side: inout Side
  ) throws(ProtobufError) {
    func add(_ bits: UInt64) throws(ProtobufError) {
      guard !(Double(bitPattern: bits) < 0) else {
        throw ProtobufError(reason: "a bucket of a native histogram is negative")
      }
      side.floats += 1
    }
    switch value {
    case .fixed64(let bits): try add(bits)
    case .bytes(let range):
      guard range.count.isMultiple(of: 8), let base = bytes.baseAddress else {
        throw ProtobufError(reason: "a packed field is truncated")
      }
      for start in stride(from: range.lowerBound, to: range.upperBound, by: 8) {
        try add(ByteWords.load(base + start))
      }
    default: throw wrongType
    }
  }

  /// Checks that the fields are consistent with each other.
  func finish() throws(ProtobufError) {
    guard
      zeroThreshold > 0 || zeroCount > 0 || floatZeroCount > 0 || !negative.isEmpty
        || !positive.isEmpty
    else { return }
    // The exposition format defines only the standard exponential schemas.
    guard (-4...8).contains(schema) else {
      throw ProtobufError(reason: "the schema of a native histogram is unknown")
    }
    let isFloat = floatCount > 0 || floatZeroCount > 0
    for side in [negative, positive] {
      guard side.spanned == (isFloat ? side.floats : side.deltas) else {
        throw ProtobufError(reason: "the spans of a native histogram do not match its buckets")
      }
    }
    if isFloat {
      guard !(floatZeroCount < 0), !(floatCount < 0) else {
        throw ProtobufError(reason: "a bucket of a native histogram is negative")
      }
      return
    }
    let sums = negative.sum.addingReportingOverflow(positive.sum)
    let all = sums.partialValue.addingReportingOverflow(zeroCount)
    // NaN observations are counted but belong to no bucket.
    guard !sums.overflow, !all.overflow,
      all.partialValue == count || sum.isNaN && all.partialValue < count
    else {
      throw ProtobufError(reason: "the count of a native histogram does not match its buckets")
    }
  }
}
