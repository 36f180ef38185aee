/// Rewrites what S3 servers send although XML 1.0 forbids it, so that expat accepts the document.
///
/// - Whitespace before the XML declaration, which keeps a slow request's connection open, is
///   dropped.
/// - Servers echo keys and page markers that contain control characters, U+FFFE or U+FFFF. Each
///   becomes the processing instruction `<?character N?>`, which ``XMLReader`` turns back into text.
struct XMLSanitizer {
  /// The target of the processing instruction. Its data is a code point in decimal.
  static let target = "character"

  private static let maximumReferenceBytes = 12

  private var hasStarted = false
  /// The end of the previous chunk, if it may be the start of a forbidden character.
  private var pending: [UInt8] = []

  /// Returns the rewritten bytes of the next chunk. The last few may follow with the next call.
  mutating func sanitize(_ chunk: [UInt8], isFinal: Bool) -> [UInt8] {
    var rest = (pending + chunk)[...]
    if !hasStarted { rest = rest.drop { " \t\r\n".utf8.contains($0) } }
    hasStarted = hasStarted || !rest.isEmpty
    var output: [UInt8] = []
    output.reserveCapacity(rest.count)
    while true {
      // 0xEF is the first byte of U+FFFE and U+FFFF.
      let plain = rest.prefix { $0 >= 0x20 && $0 != UInt8(ascii: "&") && $0 != 0xef }
      output += plain
      rest = rest.dropFirst(plain.count)
      guard let byte = rest.first, isFinal || rest.count >= Self.maximumReferenceBytes else {
        break
      }
      if let (codePoint, length) = Self.character(startingAt: rest), Self.isForbidden(codePoint) {
        output += "<?\(Self.target) \(codePoint)?>".utf8
        rest = rest.dropFirst(length)
      } else {
        output.append(byte)
        rest.removeFirst()
      }
    }
    pending = Array(rest)
    return output
  }

  /// Decodes a control character, U+FFFE, U+FFFF or a numeric character reference.
  private static func character(startingAt bytes: ArraySlice<UInt8>) -> (UInt32, length: Int)? {
    if let byte = bytes.first, byte < 0x20 { return (UInt32(byte), 1) }
    if bytes.starts(with: "\u{FFFE}".utf8) { return (0xfffe, 3) }
    if bytes.starts(with: "\u{FFFF}".utf8) { return (0xffff, 3) }
    guard bytes.starts(with: "&#".utf8),
      let end = bytes.prefix(maximumReferenceBytes).firstIndex(of: UInt8(ascii: ";"))
    else { return nil }
    let number = String(decoding: bytes[..<end].dropFirst(2), as: UTF8.self)
    let codePoint = number.hasPrefix("x") ? UInt32(number.dropFirst(), radix: 16) : UInt32(number)
    return codePoint.map { ($0, end + 1 - bytes.startIndex) }
  }

  /// See https://www.w3.org/TR/xml/#charsets.
  private static func isForbidden(_ codePoint: UInt32) -> Bool {
    switch codePoint {
    case 0x09, 0x0a, 0x0d: false
    case 0x00..<0x20, 0xfffe, 0xffff: true
    default: false
    }
  }
}
