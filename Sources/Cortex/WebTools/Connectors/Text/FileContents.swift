import Agent

/// The contents of a file that the agent downloaded from GitHub, Slack or Google Drive, classified
/// by how it can be passed to the language model.
enum FileContents: Hashable {
  /// The maximum number of bytes to download per file.
  static let maximumBytes = 4 << 20
  /// The maximum number of bytes of text from the files of a gist or the sheets of a spreadsheet.
  static let maximumTextBytes = maximumBytes

  case text(String)
  case image(ToolResult.Image)
  case pdf
  /// An unsupported format.
  case other

  /// A truncated image or PDF is unusable and becomes `other`.
  init(_ bytes: [UInt8], isTruncated: Bool) {
    if let image = ToolResult.Image(bytes) {
      self = isTruncated ? .other : .image(image)
    } else if bytes.starts(with: "%PDF-".utf8) {
      self = isTruncated ? .other : .pdf
    } else if bytes.allSatisfy(Self.isTextByte) {
      // Invalid UTF-8 is usually a legacy encoding. Replacing a few letters keeps the text
      // readable.
      self = .text(
        String(
          decoding: isTruncated ? Self.droppingSplitCharacter(bytes) : bytes[...], as: UTF8.self))
    } else {
      self = .other
    }
  }

  /// Whether the media type denotes text.
  static func isText(mediaType: String) -> Bool {
    let parts = mediaType.split(separator: "/", maxSplits: 1)
    guard parts.count == 2 else { return false }
    let subtype = String(parts[1])
    return parts[0] == "text" || ["+json", "+xml", "+yaml"].contains { subtype.hasSuffix($0) }
      || parts[0] == "application" && textSubtypes.contains(subtype)
  }

  private static let textSubtypes: Set<String> = [
    "ecmascript", "graphql", "javascript", "json", "rtf", "sql", "toml", "typescript",
    "x-httpd-php",
    "x-javascript", "x-ndjson", "x-sh", "x-tex", "x-yaml", "xml", "yaml",
  ]

  /// The only control characters allowed are backspace, whitespace and terminal escapes.
  private static func isTextByte(_ byte: UInt8) -> Bool {
    byte >= 0x20 || (0x08...0x0d).contains(byte) || byte == 0x1b
  }

  /// Drops a final multi-byte UTF-8 character, because truncation may have split it. Its lead byte
  /// is 0xC0 or higher, and continuation bytes have the form `10xxxxxx`.
  private static func droppingSplitCharacter(_ bytes: [UInt8]) -> ArraySlice<UInt8> {
    let tail = bytes.suffix(4)
    guard let leadByteIndex = tail.lastIndex(where: { $0 & 0xc0 != 0x80 }),
      bytes[leadByteIndex] >= 0xc0
    else {
      return bytes[...]
    }
    return bytes[..<leadByteIndex]
  }
}

/// The lines of a file that a GitHub URL selects, numbered from 1.
struct LineRange: Hashable {
  let lines: ClosedRange<Int>

  /// Parses URL fragments such as `L10`, `L10-L20` and `L10C5-L20C3`. Columns are ignored.
  init?(fragment: String?) {
    guard let fragment, fragment.utf8.count < 64 else { return nil }
    let ends = fragment.split(separator: "-", omittingEmptySubsequences: false).map { end in
      end.hasPrefix("L") ? Int(end.dropFirst().prefix { $0 != "C" }) : nil
    }
    guard (1...2).contains(ends.count), let first = ends.first ?? nil,
      let last = ends.last ?? nil, first > 0, last > 0
    else { return nil }
    lines = min(first, last)...max(first, last)
  }

  /// Returns the lines in the range and the text's total line count.
  func selectLines(from text: String) -> (text: String, total: Int) {
    var allLines = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    if allLines.last?.isEmpty == true { allLines.removeLast() }
    let selected = allLines.dropFirst(lines.lowerBound - 1).prefix(lines.count)
    return (selected.map { String(Substring($0)) }.joined(separator: "\n"), allLines.count)
  }
}
