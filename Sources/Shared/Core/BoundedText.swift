/// For texts of strangers, which are as long and as odd as they want them to be.
extension StringProtocol {
  /// As many whole scalars of Unicode as have so many bytes of UTF-8. Not whole characters: one of those
  /// can be as long as somebody wants it to be.
  package func prefix(bytes limit: Int) -> SubSequence {
    guard utf8.count > limit else { return self[...] }
    var length = Swift.max(0, limit)
    var end = utf8.index(startIndex, offsetBy: length)
    while length > 0, utf8[end] & 0xc0 == 0x80 {
      length -= 1
      end = utf8.index(startIndex, offsetBy: length)
    }
    return self[..<end]
  }

  /// For names, titles and logs: at most `limit` bytes, then `…`; line breaks and other control
  /// characters as blanks.
  package func oneLine(to limit: Int = 300) -> String {
    let start = prefix(bytes: limit)
    var line = String.UnicodeScalarView()
    for scalar in start.unicodeScalars {
      let isControl = scalar.properties.generalCategory == .control
      line.append(isControl || "\u{2028}\u{2029}".unicodeScalars.contains(scalar) ? " " : scalar)
    }
    return String(line) + (start.endIndex < endIndex ? "…" : "")
  }

  /// All of it on one line, without needless spaces.
  package var onOneLine: String { split(whereSeparator: \.isWhitespace).joined(separator: " ") }
}
