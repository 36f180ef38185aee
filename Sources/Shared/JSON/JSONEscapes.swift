/// Decodes the backslash escapes of a JSON string (RFC 8259, section 7).
enum JSONEscapes {
  /// Returns the text that a JSON string stands for. An unpaired surrogate becomes U+FFFD.
  ///
  /// - Parameter stringContents: The bytes between the quotes, which the parser has already
  ///   validated.
  static func unescape(_ stringContents: ArraySlice<UInt8>) -> String {
    var output: [UInt8] = []
    output.reserveCapacity(stringContents.count)
    var remaining = stringContents
    while let byte = remaining.popFirst() {
      guard byte == UInt8(ascii: "\\"), let escape = remaining.popFirst() else {
        output.append(byte)
        continue
      }
      switch escape {
      case UInt8(ascii: "b"): output.append(0x08)
      case UInt8(ascii: "f"): output.append(0x0C)
      case UInt8(ascii: "n"): output.append(0x0A)
      case UInt8(ascii: "r"): output.append(0x0D)
      case UInt8(ascii: "t"): output.append(0x09)
      case UInt8(ascii: "u"): output.append(contentsOf: String(readScalar(&remaining)).utf8)
      default: output.append(escape)
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// Reads the digits after `\u`, and the second half of a surrogate pair.
  private static func readScalar(_ remaining: inout ArraySlice<UInt8>) -> Unicode.Scalar {
    let replacement: Unicode.Scalar = "\u{FFFD}"
    let unit = readCodeUnit(&remaining)
    if let scalar = Unicode.Scalar(unit) { return scalar }
    guard UTF16.isLeadSurrogate(unit),
      remaining.starts(with: [UInt8(ascii: "\\"), UInt8(ascii: "u")])
    else { return replacement }
    var lookahead = remaining.dropFirst(2)
    let trailSurrogate = readCodeUnit(&lookahead)
    guard UTF16.isTrailSurrogate(trailSurrogate) else { return replacement }
    remaining = lookahead
    let value = 0x10000 + (UInt32(unit - 0xD800) << 10) + UInt32(trailSurrogate - 0xDC00)
    return Unicode.Scalar(value) ?? replacement
  }

  /// Reads four hexadecimal digits as a UTF-16 code unit.
  private static func readCodeUnit(_ remaining: inout ArraySlice<UInt8>) -> UInt16 {
    let digits = remaining.prefix(4)
    remaining = remaining.dropFirst(4)
    return digits.reduce(0) { $0 << 4 | UInt16(Character(Unicode.Scalar($1)).hexDigitValue ?? 0) }
  }
}
