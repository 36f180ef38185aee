/// The bytes of a date with a fixed layout, whose parts are filled in by position.
struct DateBuffer {
  let bytes: UnsafeMutableBufferPointer<UInt8>

  /// Returns `layout` with the changes of `fill`.
  static func text(_ layout: StaticString, _ fill: (DateBuffer) -> Void) -> String {
    String(unsafeUninitializedCapacity: layout.utf8CodeUnitCount) { bytes in
      let end = bytes.initialize(fromContentsOf: layout.bytes)
      fill(DateBuffer(bytes: bytes))
      return end
    }
  }

  /// Writes the last digits of a number that is not negative.
  func write(_ number: Int, digits: Int = 2, at offset: Int) {
    var rest = number
    for index in (offset..<offset + digits).reversed() {
      bytes[index] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest % 10)
      rest /= 10
    }
  }

  /// Writes the seconds since midnight into `hh:mm:ss`.
  func write(time: Int, at offset: Int) {
    write(time / 3600, at: offset)
    write(time / 60 % 60, at: offset + 3)
    write(time % 60, at: offset + 6)
  }

  /// Writes the first three letters of a name.
  func write(abbreviation name: StaticString, at offset: Int) {
    for index in 0..<3 { bytes[offset + index] = name.bytes[index] }
  }
}
