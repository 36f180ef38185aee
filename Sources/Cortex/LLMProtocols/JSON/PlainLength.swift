import Core
package import JSON

extension Span<UInt8> {
  private static var backslash: UInt8 { UInt8(ascii: "\\") }
  private static var blockBytes: Int { 128 }

  /// The length of this JSON text, or of this part of a string, with each `\uXXXX` written as UTF-8.
  ///
  /// Encoders differ in which characters they escape like that. Half of a surrogate pair counts as
  /// two bytes, because a stream can split a pair.
  package var plainLength: Int {
    guard mayHaveUnicodeEscape else { return count }
    var length = count
    var rest = self
    while let start = rest.firstIndex(ofByte: Self.backslash) {
      var written = 2
      if start + 6 <= rest.count, rest[start + 1] == UInt8(ascii: "u") {
        var unit: UInt16 = 0
        for index in start + 2..<start + 6 {
          unit = unit << 4 | UInt16(rest[index].hexDigitValue ?? 0)
        }
        written = 6
        length -= written - (Unicode.Scalar(unit).map(UTF8.width) ?? 2)
      }
      rest = rest.extracting(droppingFirst: start + written)
    }
    return length
  }

  /// Rules out `\u` in a long text, much faster than a visit to the `\n` of each line.
  ///
  /// The inner loop has a fixed length and no bounds check, so that the compiler vectorises it.
  private var mayHaveUnicodeEscape: Bool {
    guard count > Self.blockBytes else { return true }
    func matches(_ byte: UInt8, at index: Int) -> UInt8 { self[unchecked: index] == byte ? 1 : 0 }
    for position in stride(from: 0, to: count, by: Self.blockBytes) {
      // The last block overlaps the one before, and leaves room for its last `u`.
      let start = Swift.min(position, count - Self.blockBytes - 1)
      var found: UInt8 = 0
      for offset in 0..<Self.blockBytes {
        let index = start &+ offset
        found &+= matches(Self.backslash, at: index) & matches(UInt8(ascii: "u"), at: index &+ 1)
      }
      if found > 0 { return true }
    }
    return false
  }
}

extension JSONNode {
  /// The length of the value's JSON text, with each `\uXXXX` written as UTF-8.
  package var plainLength: Int {
    let bytes = rawBytes
    return bytes.span.plainLength
  }

  /// The plain length of a string without its quotes; 0 for other values.
  package var textLength: Int { isString ? plainLength - 2 : 0 }
}
