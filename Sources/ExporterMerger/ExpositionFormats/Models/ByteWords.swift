/// Scans bytes eight at a time, as 64-bit words. The input must be followed by ``padding`` bytes.
enum ByteWords {
  static let padding = 16

  static func load(_ pointer: UnsafePointer<UInt8>) -> UInt64 {
    UInt64(littleEndian: UnsafeRawPointer(pointer).loadUnaligned(as: UInt64.self))
  }

  /// Keeps the first `count` bytes of a word and zeroes the rest. `count` is less than 8.
  static func prefix(_ word: UInt64, _ count: Int) -> UInt64 {
    word & ((1 &<< UInt64(truncatingIfNeeded: count &* 8)) &- 1)
  }

  /// Sets the high bit of each byte that equals `byte`. Only the lowest match is reliable.
  static func matches(_ word: UInt64, _ byte: UInt8) -> UInt64 {
    let difference = word ^ (0x0101_0101_0101_0101 &* UInt64(byte))
    return (difference &- 0x0101_0101_0101_0101) & ~difference & 0x8080_8080_8080_8080
  }

  static func equal(
    _ one: UnsafePointer<UInt8>, _ other: UnsafePointer<UInt8>, count: Int
  ) -> Bool {
    var offset = 0
    while offset &+ 8 <= count {
      if load(one + offset) != load(other + offset) { return false }
      offset &+= 8
    }
    return prefix(load(one + offset) ^ load(other + offset), count &- offset) == 0
  }

  /// Copies whole words, so it may write up to seven bytes more than `source` has.
  static func copy(_ source: UnsafeBufferPointer<UInt8>, to target: UnsafeMutableRawPointer) {
    guard let start = source.baseAddress else { return }
    var offset = 0
    while offset < source.count {
      target.storeBytes(
        of: load(start + offset).littleEndian, toByteOffset: offset, as: UInt64.self)
      offset &+= 8
    }
  }

  /// Returns the index of the first `byte` from `position` on, or `end` if there is none.
  static func firstIndex(
    of byte: UInt8, in bytes: UnsafePointer<UInt8>, from position: Int, end: Int
  ) -> Int {
    var position = position
    while position < end {
      let found = matches(load(bytes + position), byte)
      if found != 0 { return min(end, position &+ found.trailingZeroBitCount / 8) }
      position &+= 8
    }
    return end
  }
}
