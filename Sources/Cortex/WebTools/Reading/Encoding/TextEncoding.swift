import Glibc

/// A character encoding of the WHATWG standard, with its conversion to UTF-8 (https://encoding.spec.whatwg.org).
struct TextEncoding: Sendable, Hashable {
  static let utf8 = TextEncoding(name: "utf-8")
  static let utf16BigEndian = TextEncoding(name: "utf-16be")
  static let utf16LittleEndian = TextEncoding(name: "utf-16le")

  /// The glibc names of the encodings with several bytes per character. Browsers use the vendors' extended forms.
  private static let multibyteConverters = [
    "big5": "BIG5-HKSCS", "euc-jp": "EUC-JP-MS", "euc-kr": "UHC", "gb18030": "GB18030",
    "gbk": "GB18030", "iso-2022-jp": "ISO-2022-JP-3", "shift_jis": "CP932",
  ]
  /// The other encodings that glibc knows by another name.
  private static let singleByteConverters = [
    "iso-8859-8-i": "ISO-8859-8", "koi8-u": "KOI8-RU", "x-mac-cyrillic": "MAC-CYRILLIC",
    "x-user-defined": "CP1252",
  ]

  /// The standard's name, in lower case.
  let name: String

  private init(name: String) { self.name = name }

  init?(label: some StringProtocol) {
    let trimmedLabel = label.drop { $0.isWhitespace }.prefix { !$0.isWhitespace }
    guard let name = WebTables.encodingsByLabel[trimmedLabel.lowercased()] else { return nil }
    self.name = name
  }

  var isUTF16: Bool { self == .utf16BigEndian || self == .utf16LittleEndian }

  /// Converts to UTF-8, with U+FFFD for invalid input. UTF-8 input is returned unchanged.
  func decoding(_ bytes: ArraySlice<UInt8>) throws(ExtractionError) -> [UInt8] {
    if self == .utf8 { return Array(bytes) }
    guard name != "replacement" else {
      throw ExtractionError(.unreadable, "The text is in an encoding that browsers refuse.")
    }
    let glibcName = Self.multibyteConverters[name] ?? Self.singleByteConverters[name] ?? name
    guard let converter = Converter(from: glibcName) else {
      throw ExtractionError(
        .missingProgram, "The text is in \(name), which iconv cannot convert on this system.")
    }
    return converter.convert(bytes, invalidLength: invalidLength)
  }

  /// Returns how many bytes an invalid character has. Skipping fewer would garble the text after it.
  private func invalidLength(first: UInt8, second: UInt8) -> Int {
    if isUTF16 { return 2 }
    guard Self.multibyteConverters[name] != nil else { return 1 }
    // Only in ISO-2022-JP is a printable ASCII byte invalid, as the start of a pair.
    return (first > 0x80 && second >= 0x80) || (0x21...0x7e).contains(first) ? 2 : 1
  }
}

/// Owns an `iconv` descriptor.
private struct Converter: ~Copyable {
  private let descriptor: iconv_t

  init?(from name: String) {
    descriptor = iconv_open("UTF-8", name)
    if Int(bitPattern: descriptor) == -1 { return nil }
  }

  deinit { iconv_close(descriptor) }

  /// - Parameter invalidLength: Returns the length of an invalid character from its first two bytes.
  func convert(_ input: ArraySlice<UInt8>, invalidLength: (UInt8, UInt8) -> Int) -> [UInt8] {
    var output: [UInt8] = []
    output.reserveCapacity(input.count + input.count / 2)
    var input = Array(input)
    input.withUnsafeMutableBytes { input in
      var next = input.baseAddress?.assumingMemoryBound(to: CChar.self)
      var remainingBytes = input.count
      while remainingBytes > 0 {
        let error = append(to: &output) { iconv(descriptor, &next, &remainingBytes, $0, $1) }
        // E2BIG only means that the output buffer is full.
        guard error != 0, error != E2BIG else { continue }
        output += UTF8.encodedReplacementCharacter
        let invalid = input.suffix(remainingBytes).prefix(2)
        let skipped = min(invalidLength(invalid.first ?? 0, invalid.last ?? 0), remainingBytes)
        next = next?.advanced(by: skipped)
        remainingBytes -= skipped
      }
    }
    // The converters for Hebrew and Vietnamese hold a letter back, in case an accent follows.
    _ = append(to: &output) { iconv(descriptor, nil, nil, $0, $1) }
    return output
  }

  /// Calls `iconv` with a buffer and its size, and appends what it writes. Returns its error, or 0.
  private func append(
    to output: inout [UInt8],
    _ call: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>, UnsafeMutablePointer<Int>) -> Int
  ) -> Int32 {
    withUnsafeTemporaryAllocation(of: CChar.self, capacity: 16384) { buffer in
      var end = buffer.baseAddress
      var freeBytes = buffer.count
      let result = call(&end, &freeBytes)
      // Save `errno` before another call overwrites it.
      let error = errno
      output.append(contentsOf: UnsafeRawBufferPointer(buffer)[..<(buffer.count - freeBytes)])
      return result == -1 ? error : 0
    }
  }
}
