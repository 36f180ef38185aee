/// Eight bytes of a string, looked at together: most of a prompt, or of a picture in base64, is text in
/// which nothing ends.
///
/// The two tests are those of "Bit Twiddling Hacks" (Sean Eron Anderson), "Determine if a word has a
/// zero byte" and "... a byte less than n". A byte that they mark wrongly only ever follows one that
/// they mark rightly.
struct JSONTextWord {
  private let bytes: UInt64

  private static let ones: UInt64 = 0x0101_0101_0101_0101
  private static let highBits = ones << 7
  private static let spaces = ones * 0x20
  private static let quotes = ones * UInt64(UInt8(ascii: "\""))
  private static let backslashes = ones * UInt64(UInt8(ascii: "\\"))

  /// - Precondition: `text` has eight bytes from `position` on.
  init(_ text: UnsafeBufferPointer<UInt8>, at position: Int) {
    let raw = UnsafeRawBufferPointer(text)
    bytes = UInt64(littleEndian: raw.loadUnaligned(fromByteOffset: position, as: UInt64.self))
  }

  /// How many bytes come before the first quote, backslash or control character; 8 without one.
  var plainLength: Int {
    let quote = bytes ^ Self.quotes
    let backslash = bytes ^ Self.backslashes
    let marks =
      (bytes &- Self.spaces) & ~bytes | (quote &- Self.ones) & ~quote
      | (backslash &- Self.ones) & ~backslash
    return (marks & Self.highBits).trailingZeroBitCount / 8
  }

  /// Whether none of the first `length` bytes belongs to a longer character.
  func isASCII(upTo length: Int) -> Bool {
    let beyond = length == 8 ? 0 : UInt64.max << UInt64(length * 8)
    return bytes & Self.highBits & ~beyond == 0
  }
}
