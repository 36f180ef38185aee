/// Eight bytes of a JSON string in one 64-bit word, so that the parser can test them at once. This
/// speeds up long strings, such as LLM prompts and base64 images.
///
/// The tests are "Determine if a word has a zero byte" and "... a byte less than n" from Sean Eron
/// Anderson's "Bit Twiddling Hacks". A false match can only follow a true one.
struct JSONStringWord {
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

  /// Whether the first `length` bytes are all ASCII.
  func isASCII(upTo length: Int) -> Bool {
    let beyond = length == 8 ? 0 : UInt64.max << UInt64(length * 8)
    return bytes & Self.highBits & ~beyond == 0
  }
}
