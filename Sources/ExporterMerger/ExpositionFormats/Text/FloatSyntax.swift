import Glibc

/// Parses numbers as Prometheus does: Go's `ParseFloat` syntax without hexadecimal and `_`.
enum FloatSyntax {
  /// Returns nil if the bytes are not a number or it overflows a `Double`.
  static func value(of bytes: UnsafeBufferPointer<UInt8>) -> Double? {
    // No `Double` needs more digits than this.
    guard !bytes.isEmpty, bytes.count <= 1024 else { return nil }
    var rest = bytes[...]
    let sign = rest.popSign()
    guard let decimal = DecimalNumber(rest) else {
      if matches(rest, "inf") || matches(rest, "infinity") { return Double(sign) * .infinity }
      return matches(bytes[...], "nan") ? .nan : nil
    }
    if let magnitude = decimal.nearestDouble { return Double(sign) * magnitude }
    let value = strtod(String(decoding: bytes, as: UTF8.self), nil)
    return value.isFinite ? value : nil
  }

  /// Compares with a word in lowercase letters, ignoring case.
  private static func matches(_ bytes: Slice<UnsafeBufferPointer<UInt8>>, _ word: StaticString)
    -> Bool
  {
    bytes.elementsEqual(word.bytes) { $0 | 0x20 == $1 }
  }
}

/// An unsigned decimal number: `significand` times ten to the power of `exponent`.
private struct DecimalNumber {
  /// All powers of five that fit into 63 bits.
  private static let powersOfFive = Array(sequence(first: UInt64(1)) { $0 &* 5 }.prefix(28))

  /// The first 19 significant digits.
  private var significand: UInt64 = 0
  private var exponent = 0
  /// Whether there were more digits.
  private var isTruncated = false

  /// Parses `digits [. digits]` or `. digits`, with an optional exponent.
  init?(_ bytes: Slice<UnsafeBufferPointer<UInt8>>) {
    var rest = bytes
    var digits = readDigits(&rest)
    if rest.first == UInt8(ascii: ".") {
      rest.removeFirst()
      let fraction = readDigits(&rest)
      exponent -= fraction
      digits += fraction
    }
    guard digits > 0 else { return nil }
    guard let exponentMarker = rest.popFirst() else { return }
    let sign = rest.popSign()
    guard exponentMarker | 0x20 == UInt8(ascii: "e"), !rest.isEmpty, rest.allSatisfy(\.isDigit)
    else { return nil }
    exponent += sign * rest.reduce(0) { min($0 * 10 + Int($1 & 0xF), 100_000) }
  }

  /// Appends the leading digits of `rest` to the number, and returns how many there were.
  private mutating func readDigits(_ rest: inout Slice<UnsafeBufferPointer<UInt8>>) -> Int {
    var count = 0
    for byte in rest {
      guard byte.isDigit else { break }
      count &+= 1
      if significand < 1_000_000_000_000_000_000 {
        significand = significand &* 10 &+ UInt64(byte & 0xF)
      } else {
        exponent += 1
        isTruncated = true
      }
    }
    rest = rest[(rest.startIndex + count)...]
    return count
  }

  /// The correctly rounded value, or nil if 128-bit arithmetic cannot determine it.
  var nearestDouble: Double? {
    if significand == 0 || exponent == 0 && !isTruncated { return Double(significand) }
    guard abs(exponent) < Self.powersOfFive.count else { return nil }
    let value = scaled(significand)
    return !isTruncated || value == scaled(significand + 1) ? value : nil
  }

  /// Multiplies by ten to the power of `exponent`: by a power of five, then by a power of two.
  private func scaled(_ number: UInt64) -> Double {
    let power = Self.powersOfFive[abs(exponent)]
    let (numberShift, powerShift) = (number.leadingZeroBitCount, power.leadingZeroBitCount)
    let (left, right) = (number &<< numberShift, power &<< powerShift)
    let (upperBits, remainder): (UInt64, UInt64)
    var binaryExponent = exponent - numberShift
    if exponent < 0 {
      (upperBits, remainder) = right.dividingFullWidth((high: left >> 1, low: left << 63))
      binaryExponent += powerShift - 63
    } else {
      (upperBits, remainder) = left.multipliedFullWidth(by: right)
      binaryExponent += 64 - powerShift
    }
    // There are at least 63 bits, of which 53 remain. The lowest one only breaks a tie.
    let rounded = Double(upperBits | min(remainder, 1))
    return Double(sign: .plus, exponent: binaryExponent, significand: rounded)
  }
}

extension Slice<UnsafeBufferPointer<UInt8>> {
  /// Removes a leading `+` or `-`. Returns -1 for `-`, otherwise 1.
  fileprivate mutating func popSign() -> Int {
    guard first == UInt8(ascii: "-") || first == UInt8(ascii: "+") else { return 1 }
    return removeFirst() == UInt8(ascii: "-") ? -1 : 1
  }
}
