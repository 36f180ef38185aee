/// Detects the content type of a value that was uploaded without one.
///
/// It follows https://mimesniff.spec.whatwg.org/#identifying-a-resource-with-an-unknown-mime-type,
/// except that MP3 without an ID3 tag is not detected. Text that starts as valid UTF-8 also gets a
/// charset, because some clients would assume another encoding.
enum ContentSniffer {
  /// The number of leading bytes that are examined.
  static let length = 512

  /// Returns the content type, given the first ``length`` bytes of a value or all of a shorter one.
  static func contentType(of bytes: some Collection<UInt8>) -> String {
    let bytes = Array(bytes.prefix(length))
    if let type = firstMatch(SniffPattern.markup, bytes) {
      return type == "text/xml" || type == "text/html" ? text(type, bytes) : type
    }
    if let type = firstMatch(SniffPattern.byteOrderMarks, bytes) { return type }
    if let type = firstMatch(SniffPattern.media, bytes) { return type }
    if MediaContainers.isMP4(bytes) { return "video/mp4" }
    if MediaContainers.isWebM(bytes) { return "video/webm" }
    if let type = firstMatch(SniffPattern.archives, bytes) { return type }
    return bytes.contains(where: isBinary) ? "application/octet-stream" : text("text/plain", bytes)
  }

  private static func firstMatch(_ patterns: [SniffPattern], _ bytes: [UInt8]) -> String? {
    patterns.first { $0.matches(bytes) }?.type
  }

  private static func text(_ type: String, _ bytes: [UInt8]) -> String {
    isUTF8(bytes) ? "\(type); charset=utf-8" : type
  }

  /// Whether a byte is a "binary data byte" as the standard defines it.
  private static func isBinary(_ byte: UInt8) -> Bool {
    switch byte {
    case 0x00...0x08, 0x0b, 0x0e...0x1a, 0x1c...0x1f: true
    default: false
    }
  }

  /// Whether the bytes are valid UTF-8, apart from a character that the length limit has split.
  private static func isUTF8(_ bytes: [UInt8]) -> Bool {
    for cut in 0...3 where cut <= bytes.count {
      if cut > 0 {
        guard bytes.count == length, bytes[bytes.count - cut] >= 0x80 else { return false }
      }
      if String(validating: bytes.dropLast(cut), as: UTF8.self) != nil { return true }
    }
    return false
  }
}

/// Detects formats whose signature is not a fixed prefix.
enum MediaContainers {
  /// Looks for a brand that starts with `mp4` in the first box.
  ///
  /// See https://mimesniff.spec.whatwg.org/#signature-for-mp4.
  static func isMP4(_ bytes: [UInt8]) -> Bool {
    guard bytes.count >= 12, bytes[4..<8].elementsEqual("ftyp".utf8) else { return false }
    let size = bytes[0..<4].reduce(0) { $0 << 8 | Int($1) }
    guard size <= bytes.count, size % 4 == 0 else { return false }
    return stride(from: 8, to: max(size, 8), by: 4).contains { start in
      // Bytes 12 to 15 are a version.
      start != 12 && start + 3 <= bytes.count
        && bytes[start..<start + 3].elementsEqual("mp4".utf8)
    }
  }

  /// Looks for the DocType `webm` near the start of the EBML header.
  ///
  /// See https://mimesniff.spec.whatwg.org/#signature-for-webm.
  static func isWebM(_ bytes: [UInt8]) -> Bool {
    guard bytes.starts(with: [0x1a, 0x45, 0xdf, 0xa3]) else { return false }
    var index = 4
    while index + 1 < min(bytes.count, 38) {
      if bytes[index] == 0x42, bytes[index + 1] == 0x82 {
        index += 2
        guard index < bytes.count else { return false }
        // Skip an EBML integer, whose length is its first byte's leading zero bits plus one.
        index += min(bytes[index].leadingZeroBitCount, 7) + 1
        // The name may be padded with leading zeros.
        while index < bytes.count, bytes[index] == 0 { index += 1 }
        return bytes[min(index, bytes.count)...].starts(with: "webm".utf8)
      }
      index += 1
    }
    return false
  }
}
