/// Reads the escapes `\\`, `\"` and `\n` of Prometheus' text formats. Any other backslash is literal.
///
/// Pass `quotes: false` where quotes are not escaped, as in the help text of format 0.0.4.
enum TextEscapes {
  /// Returns the unescaped text. `bytes` must be valid UTF-8.
  static func unescape(_ bytes: UnsafeBufferPointer<UInt8>, quotes: Bool = true) -> String {
    guard bytes.contains(UInt8(ascii: "\\")) else { return String(decoding: bytes, as: UTF8.self) }
    var result: [UInt8] = []
    result.reserveCapacity(bytes.count)
    unescape(bytes, quotes: quotes) { result.append($0) }
    return String(decoding: result, as: UTF8.self)
  }

  /// Passes each byte of the unescaped text to `append`.
  static func unescape(
    _ bytes: UnsafeBufferPointer<UInt8>, quotes: Bool = true, to append: (UInt8) -> Void
  ) {
    var index = 0
    while index < bytes.count {
      let byte = bytes[index]
      index += 1
      guard byte == UInt8(ascii: "\\"), index < bytes.count else {
        append(byte)
        continue
      }
      switch bytes[index] {
      case UInt8(ascii: "\\"): append(byte)
      case UInt8(ascii: "\"") where quotes: append(UInt8(ascii: "\""))
      case UInt8(ascii: "n"): append(UInt8(ascii: "\n"))
      default:
        append(byte)
        continue
      }
      index += 1
    }
  }
}
