import Agent

/// What a model can take of a file.
enum FileContents: Hashable {
  /// The most bytes of a file that are asked for.
  static let maximumBytes = 4 << 20
  /// The most bytes of text that become part of a result.
  static let maximumText = 256 << 10

  case text(String)
  case image(ToolResult.Image)
  case pdf
  /// Neither text nor a picture that models take.
  case other

  /// - Parameter isCut: there was more than these bytes. Half a picture or PDF is none.
  init(_ bytes: [UInt8], isTruncated: Bool) {
    if let image = ToolResult.Image(bytes) {
      self = isTruncated ? .other : .image(image)
    } else if bytes.starts(with: "%PDF-".utf8) {
      self = isTruncated ? .other : .pdf
    } else if bytes.allSatisfy(Self.isTextByte) {
      // What is no UTF-8 is mostly an old encoding: some letters are lost then, not the text.
      self = .text(
        String(decoding: isTruncated ? Self.wholeScalars(bytes) : bytes[...], as: UTF8.self))
    } else {
      self = .other
    }
  }

  /// Whether files of this type are text, as far as that tells.
  static func isText(mediaType: String) -> Bool {
    let parts = mediaType.split(separator: "/", maxSplits: 1)
    guard parts.count == 2 else { return false }
    let name = String(parts[1])
    return parts[0] == "text" || ["+json", "+xml", "+yaml"].contains { name.hasSuffix($0) }
      || parts[0] == "application" && textual.contains(name)
  }

  private static let textual: Set<String> = [
    "ecmascript", "graphql", "javascript", "json", "rtf", "sql", "toml", "typescript",
    "x-httpd-php",
    "x-javascript", "x-ndjson", "x-sh", "x-tex", "x-yaml", "xml", "yaml",
  ]

  /// Tabs, line breaks, form feeds and the escapes of terminals are the only controls in texts.
  private static func isTextByte(_ byte: UInt8) -> Bool {
    byte >= 0x20 || (0x08...0x0d).contains(byte) || byte == 0x1b
  }

  /// Without a scalar at the end that was cut.
  private static func wholeScalars(_ bytes: [UInt8]) -> ArraySlice<UInt8> {
    let tail = bytes.suffix(4)
    guard let lead = tail.lastIndex(where: { $0 & 0xc0 != 0x80 }), bytes[lead] >= 0xc0 else {
      return bytes[...]
    }
    return bytes[..<lead]
  }
}

/// Lines of a file, from 1.
struct LineRange: Hashable {
  let lines: ClosedRange<Int>

  /// Reads `L10`, `L10-L20` and `L10C5-L20C3`, as GitHub and others write them.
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

  /// - Returns: the lines that there are, and how many the text has.
  func part(of text: String) -> (text: String, total: Int) {
    var all = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    if all.last?.isEmpty == true { all.removeLast() }
    let part = all.dropFirst(lines.lowerBound - 1).prefix(lines.count)
    return (part.map { String(Substring($0)) }.joined(separator: "\n"), all.count)
  }
}
