/// What pages are in that say `iso-8859-1` or `ascii`, or nothing, and are no UTF-8
/// (https://encoding.spec.whatwg.org/#windows-1252).
enum Windows1252 {
  /// Of 0x80 to 0x9F; the rest is as in Unicode.
  private static let signs: [UInt16] = [
    0x20ac, 0x81, 0x201a, 0x192, 0x201e, 0x2026, 0x2020, 0x2021, 0x2c6, 0x2030, 0x160, 0x2039,
    0x152, 0x8d, 0x17d, 0x8f, 0x90, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014, 0x2dc,
    0x2122, 0x161, 0x203a, 0x153, 0x9d, 0x17e, 0x178,
  ]

  static func scalar(_ byte: UInt8) -> Unicode.Scalar {
    guard (0x80..<0xa0).contains(byte) else { return Unicode.Scalar(byte) }
    return Unicode.Scalar(signs[Int(byte) - 0x80]) ?? "\u{fffd}"
  }

  /// - Returns: the text in UTF-8.
  static func decoding(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
    var output: [UInt8] = []
    output.reserveCapacity(bytes.count)
    for byte in bytes {
      if byte < 0x80 {
        output.append(byte)
      } else {
        output += UTF8.encode(scalar(byte)) ?? UTF8.encodedReplacementCharacter
      }
    }
    return output
  }
}
