// These are inlinable because parsers in other modules call them for every byte.
extension UInt8 {
  /// Whether the byte is one of `0-9`.
  @inlinable package var isASCIIDigit: Bool { self &- UInt8(ascii: "0") < 10 }

  /// Whether the byte is one of `A-Z a-z`.
  @inlinable package var isASCIILetter: Bool { (self | 0x20) &- UInt8(ascii: "a") < 26 }

  /// Whether the byte is an ASCII letter, a digit, or one of the characters in `others`.
  @inlinable package func isAlphanumeric(or others: String) -> Bool {
    isASCIILetter || isASCIIDigit || others.utf8.contains(self)
  }

  /// Whether the byte may occur in an HTTP token, such as a header name (RFC 9110, section 5.6.2).
  @inlinable package var isHTTPTokenByte: Bool {
    self == UInt8(ascii: "-") || isAlphanumeric(or: "!#$%&'*+.^_`|~")
  }

  /// The value of a hexadecimal digit in either case, or `nil` for any other byte.
  @inlinable package var hexDigitValue: UInt8? {
    switch self {
    case UInt8(ascii: "0")...UInt8(ascii: "9"): self - UInt8(ascii: "0")
    case UInt8(ascii: "a")...UInt8(ascii: "f"): self - UInt8(ascii: "a") + 10
    case UInt8(ascii: "A")...UInt8(ascii: "F"): self - UInt8(ascii: "A") + 10
    default: nil
    }
  }
}
