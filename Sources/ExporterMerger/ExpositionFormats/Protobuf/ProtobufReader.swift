/// Why a protobuf message is invalid.
struct ProtobufError: Error {
  let reason: String
}

/// Reads the fields of a protobuf message in place, with bounds checks.
///
/// See https://protobuf.dev/programming-guides/encoding/.
struct ProtobufReader {
  /// The value of a field.
  enum Value {
    case varint(UInt64)
    case fixed64(UInt64)
    case fixed32(UInt32)
    case bytes(Range<Int>)
  }

  let bytes: UnsafeBufferPointer<UInt8>
  private(set) var position: Int
  private let end: Int

  init(_ bytes: UnsafeBufferPointer<UInt8>, _ range: Range<Int>) {
    self.bytes = bytes
    position = range.lowerBound
    end = range.upperBound
  }

  var isAtEnd: Bool { position >= end }

  /// The next field; nil at the end of the message.
  @inline(__always)
  mutating func next() throws(ProtobufError) -> (number: UInt64, value: Value)? {
    if isAtEnd { return nil }
    let key = try varint()
    let number = key >> 3
    guard number > 0 else { throw ProtobufError(reason: "a field has the number 0") }
    switch key & 7 {
    case 0: return (number, .varint(try varint()))
    case 1: return (number, .fixed64(try fixed(8)))
    case 2: return (number, .bytes(try lengthDelimited()))
    case 5: return (number, .fixed32(UInt32(truncatingIfNeeded: try fixed(4))))
    default: throw ProtobufError(reason: "a field has a wire type that protobuf 3 does not define")
    }
  }

  /// Reads the next field only if it has this number, below 16, and fewer than 128 bytes. Most labels
  /// do, and this costs far less than ``next()``.
  @inline(__always)
  mutating func nextShortBytes(ofField number: UInt8) -> Range<Int>? {
    guard end &- position >= 2, bytes[position] == number << 3 | 2 else { return nil }
    let start = position &+ 2
    let count = Int(bytes[position &+ 1])
    guard count < 0x80, count <= end &- start else { return nil }
    position = start &+ count
    return start..<position
  }

  /// Reads the next field only if it has this number, below 16, and is a `double`.
  @inline(__always)
  mutating func nextDouble(ofField number: UInt8) -> Double? {
    guard end &- position >= 9, bytes[position] == number << 3 | 1 else { return nil }
    let bits = UnsafeRawBufferPointer(bytes).loadUnaligned(
      fromByteOffset: position &+ 1, as: UInt64.self)
    position &+= 9
    return Double(bitPattern: UInt64(littleEndian: bits))
  }

  @inline(__always)
  mutating func varint() throws(ProtobufError) -> UInt64 {
    // Keys and most lengths have one byte.
    guard position < end, bytes[position] < 0x80 else { return try longVarint() }
    position &+= 1
    return UInt64(bytes[position &- 1])
  }

  private mutating func longVarint() throws(ProtobufError) -> UInt64 {
    var value: UInt64 = 0
    var shift: UInt64 = 0
    while position < end {
      let byte = bytes[position]
      position += 1
      guard shift < 63 || byte <= 1 else { break }
      value |= UInt64(byte & 0x7F) << shift
      if byte < 0x80 { return value }
      shift += 7
      guard shift < 70 else { break }
    }
    throw ProtobufError(reason: position < end ? "a number is too long" : "a message is truncated")
  }

  @inline(__always)
  mutating func lengthDelimited() throws(ProtobufError) -> Range<Int> {
    let count = try varint()
    guard count <= UInt64(end - position) else {
      throw ProtobufError(reason: "a message is truncated")
    }
    let start = position
    position += Int(count)
    return start..<position
  }

  @inline(__always)
  private mutating func fixed(_ count: Int) throws(ProtobufError) -> UInt64 {
    guard end - position >= count else { throw ProtobufError(reason: "a message is truncated") }
    var value: UInt64 = 0
    for offset in 0..<count { value |= UInt64(bytes[position + offset]) << UInt64(offset * 8) }
    position += count
    return value
  }

  func text(_ range: Range<Int>) throws(ProtobufError) -> String {
    try validateText(range)
    return String(decoding: bytes[range], as: UTF8.self)
  }

  @inline(__always)
  func validateText(_ range: Range<Int>) throws(ProtobufError) {
    let text = UnsafeBufferPointer(rebasing: bytes[range])
    var bits: UInt8 = 0
    for byte in text { bits |= byte }
    guard bits < 0x80 || text.isUTF8 else {
      throw ProtobufError(reason: "a string is not UTF-8")
    }
  }
}

extension ProtobufReader.Value {
  private static let wrongType = ProtobufError(reason: "a field has the wrong wire type")

  func double() throws(ProtobufError) -> Double {
    guard case .fixed64(let bits) = self else { throw Self.wrongType }
    return Double(bitPattern: bits)
  }

  func unsigned() throws(ProtobufError) -> UInt64 {
    guard case .varint(let value) = self else { throw Self.wrongType }
    return value
  }

  func signed() throws(ProtobufError) -> Int64 { Int64(bitPattern: try unsigned()) }

  func range() throws(ProtobufError) -> Range<Int> {
    guard case .bytes(let range) = self else { throw Self.wrongType }
    return range
  }
}
