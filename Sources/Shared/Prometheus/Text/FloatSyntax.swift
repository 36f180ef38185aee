import Glibc

/// Parses numbers as Prometheus does: Go's `ParseFloat` syntax without hexadecimal and `_`.
enum FloatSyntax {
  /// Returns nil if the bytes are not a number or it overflows a `Double`.
  static func value(of bytes: UnsafeBufferPointer<UInt8>) -> Double? {
    // No `Double` needs more digits than this.
    guard !bytes.isEmpty, bytes.count <= 1024 else { return nil }
    var index = 0
    var isNegative = false
    if bytes[0] == UInt8(ascii: "-") || bytes[0] == UInt8(ascii: "+") {
      isNegative = bytes[0] == UInt8(ascii: "-")
      index = 1
    }
    guard index < bytes.count else { return nil }
    if (bytes[index] | 0x20) == UInt8(ascii: "i") || (bytes[index] | 0x20) == UInt8(ascii: "n") {
      switch String(decoding: bytes[index...], as: UTF8.self).lowercased() {
      case "inf", "infinity": return isNegative ? -.infinity : .infinity
      case "nan": return index == 0 ? .nan : nil
      default: return nil
      }
    }
    guard isDecimal(bytes[index...]) else { return nil }
    let value = withUnsafeTemporaryAllocation(of: CChar.self, capacity: bytes.count + 1) { text in
      for (index, byte) in bytes.enumerated() { text[index] = CChar(bitPattern: byte) }
      text[bytes.count] = 0
      return text.baseAddress.map { strtod($0, nil) } ?? .nan
    }
    return value.isFinite ? value : nil
  }

  /// Matches `digits [. digits]` or `. digits`, with an optional exponent.
  private static func isDecimal(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) -> Bool {
    var rest = bytes
    var digits = rest.prefix(while: \.isDigit).count
    rest = rest.dropFirst(digits)
    if rest.first == UInt8(ascii: ".") {
      let fraction = rest.dropFirst().prefix(while: \.isDigit).count
      rest = rest.dropFirst(fraction + 1)
      digits += fraction
    }
    guard digits > 0 else { return false }
    guard let exponentMarker = rest.first else { return true }
    guard exponentMarker | 0x20 == UInt8(ascii: "e") else { return false }
    rest = rest.dropFirst()
    if rest.first == UInt8(ascii: "-") || rest.first == UInt8(ascii: "+") {
      rest = rest.dropFirst()
    }
    return !rest.isEmpty && rest.allSatisfy(\.isDigit)
  }
}
