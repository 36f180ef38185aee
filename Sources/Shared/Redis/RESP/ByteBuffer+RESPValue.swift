package import NIOCore

extension ByteBuffer {
  /// Encodes a value in the given protocol version, recursing into nested values.
  ///
  /// RESP2 has fewer types. Maps become arrays of alternating keys and values, sets and pushes
  /// become arrays, doubles and verbatim strings become bulk strings, and booleans become 1 or 0.
  package mutating func writeRESP(_ value: RESPValue, version: RESPVersion = .three) {
    switch value {
    case .simpleString(let text): writeRESPLine(UInt8(ascii: "+"), text)
    case .simpleError(let text): writeRESPLine(UInt8(ascii: "-"), text)
    case .integer(let number): writeRESPHeader(UInt8(ascii: ":"), number)
    case .bulkString(let bytes): writeRESPBulk(bytes)
    case .array(let elements): writeAggregate(UInt8(ascii: "*"), elements, version)
    default:
      if version == .three { writeVersion3(value) } else { writeVersion2(value) }
    }
  }

  private mutating func writeVersion3(_ value: RESPValue) {
    switch value {
    case .null: writeRESPLine(UInt8(ascii: "_"), "")
    case .double(let number): writeRESPLine(UInt8(ascii: ","), number.respText)
    case .boolean(let flag): writeRESPLine(UInt8(ascii: "#"), flag ? "t" : "f")
    case .bigNumber(let digits): writeRESPLine(UInt8(ascii: "("), digits)
    case .bulkError(let bytes):
      writeRESPHeader(UInt8(ascii: "!"), Int64(bytes.readableBytes))
      writeImmutableBuffer(bytes)
      writeLineEnd()
    case .verbatim(let format, let bytes):
      writeRESPHeader(UInt8(ascii: "="), Int64(bytes.readableBytes + 4))
      writeMultipleIntegers(format.first, format.second, format.third, UInt8(ascii: ":"))
      writeImmutableBuffer(bytes)
      writeLineEnd()
    case .map(let entries):
      writeRESPHeader(UInt8(ascii: "%"), Int64(entries.count))
      writeEntries(entries, .three)
    case .set(let elements): writeAggregate(UInt8(ascii: "~"), elements, .three)
    case .push(let elements): writeAggregate(UInt8(ascii: ">"), elements, .three)
    case .simpleString, .simpleError, .integer, .bulkString, .array: writeRESP(value)
    }
  }

  private mutating func writeVersion2(_ value: RESPValue) {
    switch value {
    case .null: writeRESPHeader(UInt8(ascii: "$"), -1)
    case .double(let number): writeRESPBulk(number.respText)
    case .boolean(let flag): writeRESPHeader(UInt8(ascii: ":"), flag ? 1 : 0)
    case .bigNumber(let digits): writeRESPBulk(digits)
    case .bulkError(let bytes): writeRESPLine(UInt8(ascii: "-"), String(buffer: bytes))
    case .verbatim(_, let bytes): writeRESPBulk(bytes)
    case .map(let entries):
      writeRESPHeader(UInt8(ascii: "*"), Int64(entries.count * 2))
      writeEntries(entries, .two)
    case .set(let elements), .push(let elements):
      writeAggregate(UInt8(ascii: "*"), elements, .two)
    case .simpleString, .simpleError, .integer, .bulkString, .array:
      writeRESP(value, version: .two)
    }
  }

  private mutating func writeAggregate(
    _ type: UInt8, _ elements: [RESPValue], _ version: RESPVersion
  ) {
    writeRESPHeader(type, Int64(elements.count))
    for element in elements { writeRESP(element, version: version) }
  }

  private mutating func writeEntries(_ entries: [RESPMapEntry], _ version: RESPVersion) {
    for entry in entries {
      writeRESP(entry.key, version: version)
      writeRESP(entry.value, version: version)
    }
  }
}

extension Double {
  /// The RESP spelling, which differs from Swift's only for NaN.
  fileprivate var respText: String { isNaN ? "nan" : description }
}
