package import NIOCore

extension ByteBuffer {
  /// Writes `$5\r\nhello\r\n`.
  package mutating func writeRESPBulk(_ text: String) {
    var text = text
    text.withUTF8 { text in
      writeBulk(count: text.count) { $0.copyMemory(from: UnsafeRawBufferPointer(text)) }
    }
  }

  /// Writes a bulk string of any bytes.
  package mutating func writeRESPBulk(_ bytes: ByteBuffer) {
    writeRESPHeader(UInt8(ascii: "$"), Int64(bytes.readableBytes))
    writeImmutableBuffer(bytes)
    writeLineEnd()
  }

  /// Writes a bulk string of decimal digits.
  package mutating func writeRESPBulk(_ number: Int64) {
    writeBulk(count: number.decimalDigits) { number.writeDecimal(to: $0) }
  }

  /// Writes a type byte, a number and CR LF: an integer value or a length header.
  package mutating func writeRESPHeader(_ type: UInt8, _ number: Int64) {
    writeInteger(type)
    writeWithUnsafeMutableBytes(minimumWritableBytes: number.decimalDigits) {
      number.writeDecimal(to: $0)
    }
    writeLineEnd()
  }

  /// Writes a line of text. Line breaks in it become spaces: they would end the value early.
  mutating func writeRESPLine(_ type: UInt8, _ text: String) {
    writeInteger(type)
    if text.utf8.contains(where: \.isLineBreak) {
      writeBytes(text.utf8.lazy.map { $0.isLineBreak ? UInt8(ascii: " ") : $0 })
    } else {
      writeString(text)
    }
    writeLineEnd()
  }

  mutating func writeLineEnd() {
    writeInteger(0x0D0A, as: UInt16.self)
  }

  /// Frames the `count` bytes that `fill` provides. It is one write, because each has a fixed cost.
  private mutating func writeBulk(count: Int, _ fill: (UnsafeMutableRawBufferPointer) -> Void) {
    let start = Int64(count).decimalDigits + 3
    let end = start + count
    writeWithUnsafeMutableBytes(minimumWritableBytes: end + 2) { space in
      space[0] = UInt8(ascii: "$")
      Int64(count).writeDecimal(to: UnsafeMutableRawBufferPointer(rebasing: space[1...]))
      space.storeBytes(of: UInt16(0x0D0A).bigEndian, toByteOffset: start - 2, as: UInt16.self)
      fill(UnsafeMutableRawBufferPointer(rebasing: space[start..<end]))
      space.storeBytes(of: UInt16(0x0D0A).bigEndian, toByteOffset: end, as: UInt16.self)
      return end + 2
    }
  }
}

extension UInt8 {
  fileprivate var isLineBreak: Bool { self == 0x0D || self == 0x0A }
}

extension Int64 {
  /// Writes the number to the start of `space`, and returns ``decimalDigits``.
  @discardableResult
  fileprivate func writeDecimal(to space: UnsafeMutableRawBufferPointer) -> Int {
    let length = decimalDigits
    var rest = magnitude
    for index in (0..<length).reversed() {
      space[index] = UInt8(ascii: "0") + UInt8(rest % 10)
      rest /= 10
    }
    if self < 0 { space[0] = UInt8(ascii: "-") }
    return length
  }

  /// The length in decimal notation, including a minus sign.
  var decimalDigits: Int {
    var digits = self < 0 ? 2 : 1
    var rest = magnitude
    while rest >= 10 {
      rest /= 10
      digits += 1
    }
    return digits
  }
}
