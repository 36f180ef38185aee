import Glibc

/// The character encoding of a downloaded page, with its conversion to UTF-8.
enum TextEncoding: Sendable, Hashable {
  case utf8
  case windows1252
  /// An encoding that iconv converts, by its glibc name.
  case other(String)

  /// The supported labels (https://encoding.spec.whatwg.org/#names-and-labels). Only names from
  /// this table are passed to iconv.
  private static let byLabel: [String: TextEncoding] = {
    let encodings: [(TextEncoding, String)] = [
      (.utf8, "utf-8 utf8 unicode-1-1-utf-8 x-unicode20utf8"),
      (
        .windows1252,
        """
        windows-1252 cp1252 x-cp1252 iso-8859-1 iso8859-1 iso_8859-1 iso88591 latin1 l1 ascii \
        us-ascii ansi_x3.4-1968 cp819 ibm819
        """
      ),
      (.other("UTF-16LE"), "utf-16 utf-16le unicode ucs-2 iso-10646-ucs-2"),
      (.other("UTF-16BE"), "utf-16be unicodefffe"),
      // Pages labelled Shift JIS use the Windows variant.
      (.other("CP932"), "shift_jis shift-jis sjis x-sjis ms_kanji ms932 windows-31j csshiftjis"),
      (.other("EUC-JP-MS"), "euc-jp x-euc-jp cseucpkdfmtjapanese"),
      (.other("ISO-2022-JP"), "iso-2022-jp csiso2022jp"),
      (.other("GB18030"), "gb18030 gbk gb2312 gb_2312-80 x-gbk chinese csgb2312"),
      (.other("BIG5-HKSCS"), "big5 big5-hkscs cn-big5 x-x-big5 csbig5"),
      (.other("UHC"), "euc-kr ks_c_5601-1987 ksc5601 korean windows-949 cseuckr"),
      (.other("CP1250"), "windows-1250 cp1250"),
      (.other("CP1251"), "windows-1251 cp1251"),
      (.other("ISO-8859-2"), "iso-8859-2 latin2"),
      (.other("ISO-8859-15"), "iso-8859-15 latin-9"),
      (.other("CP1254"), "windows-1254 cp1254 iso-8859-9 latin5"),
      (.other("KOI8-R"), "koi8-r koi8 koi"),
      (.other("KOI8-U"), "koi8-u"),
    ]
    var table: [String: TextEncoding] = [:]
    for (encoding, labels) in encodings {
      for label in labels.split(separator: " ") { table[String(label)] = encoding }
    }
    return table
  }()

  init?(label: some StringProtocol) {
    let trimmedLabel = label.drop { $0.isWhitespace }.prefix { !$0.isWhitespace }
    guard trimmedLabel.utf8.count < 40, let encoding = Self.byLabel[trimmedLabel.lowercased()]
    else { return nil }
    self = encoding
  }

  /// Converts to UTF-8, with U+FFFD for invalid input. UTF-8 input is returned unchanged.
  func decoding(_ bytes: ArraySlice<UInt8>) throws(ExtractionError) -> [UInt8] {
    switch self {
    case .utf8: return Array(bytes)
    case .windows1252: return Windows1252.decoding(bytes)
    case .other(let name):
      guard let converter = Converter(from: name) else {
        throw ExtractionError(
          .missingProgram, "The text is in \(name), which iconv cannot convert on this system.")
      }
      return converter.convert(bytes)
    }
  }
}

/// Owns an `iconv` descriptor.
private struct Converter: ~Copyable {
  private let descriptor: iconv_t
  /// The number of bytes to skip after invalid input.
  private let unit: Int

  init?(from name: String) {
    unit = name.hasPrefix("UTF-16") ? 2 : 1
    descriptor = iconv_open("UTF-8", name)
    if Int(bitPattern: descriptor) == -1 { return nil }
  }

  deinit { iconv_close(descriptor) }

  func convert(_ input: ArraySlice<UInt8>) -> [UInt8] {
    var output: [UInt8] = []
    output.reserveCapacity(input.count + input.count / 2)
    var input = Array(input)
    input.withUnsafeMutableBytes { input in
      var next = input.baseAddress?.assumingMemoryBound(to: CChar.self)
      var remainingBytes = input.count
      while remainingBytes > 0 {
        let result = withUnsafeTemporaryAllocation(of: CChar.self, capacity: 16384) { buffer in
          var end = buffer.baseAddress
          var freeBytes = buffer.count
          let result = iconv(descriptor, &next, &remainingBytes, &end, &freeBytes)
          // Save `errno` before another call overwrites it.
          let error = errno
          output.append(contentsOf: UnsafeRawBufferPointer(buffer)[..<(buffer.count - freeBytes)])
          return result == -1 ? error : 0
        }
        // E2BIG only means that the output buffer is full.
        guard result != 0, result != E2BIG else { continue }
        output += UTF8.encodedReplacementCharacter
        let skipped = min(unit, remainingBytes)
        next = next?.advanced(by: skipped)
        remainingBytes -= skipped
      }
    }
    return output
  }
}

/// The encoding of pages labelled `iso-8859-1` or `ascii`
/// (https://encoding.spec.whatwg.org/#windows-1252).
enum Windows1252 {
  /// The code points for 0x80 to 0x9F. All other bytes map to themselves.
  private static let highCodePoints: [UInt16] = [
    0x20ac, 0x81, 0x201a, 0x192, 0x201e, 0x2026, 0x2020, 0x2021, 0x2c6, 0x2030, 0x160, 0x2039,
    0x152, 0x8d, 0x17d, 0x8f, 0x90, 0x2018, 0x2019, 0x201c, 0x201d, 0x2022, 0x2013, 0x2014, 0x2dc,
    0x2122, 0x161, 0x203a, 0x153, 0x9d, 0x17e, 0x178,
  ]

  static func scalar(_ byte: UInt8) -> Unicode.Scalar {
    guard (0x80..<0xa0).contains(byte) else { return Unicode.Scalar(byte) }
    return Unicode.Scalar(highCodePoints[Int(byte) - 0x80]) ?? "\u{fffd}"
  }

  /// Converts to UTF-8.
  static func decoding(_ bytes: ArraySlice<UInt8>) -> [UInt8] {
    var output: [UInt8] = []
    output.reserveCapacity(bytes.count)
    for byte in bytes {
      if byte < 0x80 {
        output.append(byte)
      } else {
        output += UTF8.encode(scalar(byte)) ?? UTF8.encodedReplacementCharacter
      }
    }
    return output
  }
}
