/// Validates UTF-8 (RFC 3629, section 4), sixteen bytes at a time and without creating a `String`.
///
/// Whether a byte is allowed depends only on the three bytes before it (Keiser and Lemire,
/// "Validating UTF-8 In Less Than One Instruction Per Byte", https://arxiv.org/abs/2010.03090).
enum UTF8Validator {
  /// Whether the bytes of `text` in `range` are valid.
  ///
  /// - Precondition: The text before the range is valid, and an ASCII byte follows the range.
  static func isValid(_ text: UnsafeBufferPointer<UInt8>, in range: Range<Int>) -> Bool {
    // The byte after the range reveals a sequence that is cut off.
    var position = range.lowerBound
    while position <= range.upperBound {
      let errors =
        position >= 3 && position + ByteVector.count <= text.count
        ? errors { ByteVector(text, at: position &- $0) }
        : errors { ByteVector(padding: text, at: position - $0) }
      if errors != 0 { return position + errors.trailingZeroBitCount > range.upperBound }
      position += ByteVector.count
    }
    return true
  }

  /// Returns one bit for each byte that is not allowed in its place.
  ///
  /// - Parameter earlier: Returns the vector that starts the given number of bytes earlier.
  private static func errors(_ earlier: (Int) -> ByteVector) -> UInt64 {
    let bytes = earlier(0)
    if (bytes.nonASCII | earlier(3).nonASCII).bits == 0 { return 0 }
    let previous = earlier(1)
    let mustContinue = previous.atLeast(0xC0) | earlier(2).atLeast(0xE0) | earlier(3).atLeast(0xF0)
    let continues = bytes.nonASCII & bytes.below(0xC0)
    let overlongLeads = bytes.matches(byte: 0xC0) | bytes.matches(byte: 0xC1)
    let overlongTriples = previous.matches(byte: 0xE0) & bytes.below(0xA0)
    let overlongQuadruples = previous.matches(byte: 0xF0) & bytes.below(0x90)
    let overlong = overlongLeads | overlongTriples | overlongQuadruples
    let surrogates = previous.matches(byte: 0xED) & bytes.atLeast(0xA0)
    let tooLarge = bytes.atLeast(0xF5) | (previous.matches(byte: 0xF4) & bytes.atLeast(0x90))
    return (mustContinue.bits ^ continues.bits) | (overlong | surrogates | tooLarge).bits
  }
}
