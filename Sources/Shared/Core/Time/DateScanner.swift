/// Reads the parts of a date from its bytes.
struct DateScanner {
  var rest: Slice<UnsafeBufferPointer<UInt8>>

  mutating func skip(_ text: StaticString) -> Bool { skip(text.bytes[...]) }

  mutating func skip(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
    guard rest.starts(with: bytes) else { return false }
    rest = rest.dropFirst(bytes.count)
    return true
  }

  /// Reads `08:49:37` as the seconds since midnight. A leap second is allowed.
  mutating func time() -> Int? {
    guard let hour = number(digits: 2), skip(":"), let minute = number(digits: 2), skip(":"),
      let second = number(digits: 2), hour < 24, minute < 60, second <= 60
    else { return nil }
    return hour * 3600 + minute * 60 + second
  }

  mutating func number(digits: Int) -> Int? {
    var value = 0
    for _ in 0..<digits {
      guard let byte = rest.popFirst(), byte.isASCIIDigit else { return nil }
      value = value * 10 + Int(byte - UInt8(ascii: "0"))
    }
    return value
  }
}

extension StaticString {
  var bytes: UnsafeBufferPointer<UInt8> {
    UnsafeBufferPointer(start: utf8Start, count: utf8CodeUnitCount)
  }
}
