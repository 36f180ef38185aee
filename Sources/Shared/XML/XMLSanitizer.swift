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
  /// How MinIO writes the quotes of every ETag.
  private static let quote = Array("&#34;".utf8)

  private var hasStarted = false
  /// The end of the previous chunk, if it may be the start of a forbidden character.
  private var pending: [UInt8] = []

  /// Returns the rewritten bytes of the next chunk. The last few may follow with the next call.
  mutating func sanitize(_ chunk: [UInt8], isFinal: Bool) -> [UInt8] {
    var input = pending.isEmpty ? chunk : pending + chunk
    if !hasStarted { input = Array(input.drop { " \t\r\n".utf8.contains($0) }) }
    hasStarted = hasStarted || !input.isEmpty
    var output: [UInt8] = []
    // The bytes from here to `index` need no change, and are not in the output yet.
    var start = 0
    var index = Self.nextSuspect(in: input, from: 0)
    while index < input.count, isFinal || input.count - index >= Self.maximumReferenceBytes {
      if let (codePoint, length) = Self.character(startingAt: input[index...]),
        Self.isForbidden(codePoint)
      {
        output += input[start..<index]
        output += "<?\(Self.target) \(codePoint)?>".utf8
        start = index + length
      }
      index = Self.nextSuspect(in: input, from: max(start, index + 1))
    }
    pending = Array(input[index...])
    return start == 0 && pending.isEmpty ? input : output + input[start..<index]
  }

  /// Returns the index of the next byte with which a forbidden character can begin, or else the count.
  private static func nextSuspect(in bytes: [UInt8], from start: Int) -> Int {
    bytes.withUnsafeBufferPointer { bytes in
      var index = start
      while index < bytes.count {
        let byte = bytes[index]
        // 0xEF is the first byte of U+FFFE and U+FFFF.
        if byte < 0x20 || byte == 0xef { break }
        if byte == UInt8(ascii: "&"), !bytes[index...].starts(with: quote) { break }
        index += 1
      }
      return index
    }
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
