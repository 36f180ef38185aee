import Glibc

extension [UInt8] {
  /// Like `lexicographicallyPrecedes`, but compares many bytes at a time.
  func precedes(_ other: [UInt8]) -> Bool {
    withUnsafeBufferPointer { bytes in other.withUnsafeBufferPointer { bytes.precedes($0) } }
  }
}

extension String {
  /// Whether this sorts first as a key. `<` would compare Unicode characters.
  func precedesByBytes(_ other: String) -> Bool {
    var text = self
    var other = other
    return text.withUTF8 { bytes in other.withUTF8 { bytes.precedes($0) } }
  }
}

extension UnsafeBufferPointer<UInt8> {
  fileprivate func precedes(_ other: Self) -> Bool {
    guard let start = baseAddress, let otherStart = other.baseAddress else {
      return count < other.count
    }
    let order = memcmp(start, otherStart, Swift.min(count, other.count))
    return order == 0 ? count < other.count : order < 0
  }
}
