/// Truncation of untrusted text.
extension StringProtocol {
  /// Returns the longest prefix of at most `limit` UTF-8 bytes that ends on a Unicode scalar.
  /// Character boundaries are ignored, because one character can be arbitrarily long.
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

  /// Returns the text for a name, title or log line: truncated to `limit` bytes plus `…`, with line
  /// breaks and control characters replaced by spaces.
  package func oneLine(to limit: Int = 300) -> String {
    let start = prefix(bytes: limit)
    var line = String.UnicodeScalarView()
    for scalar in start.unicodeScalars {
      let isControl = scalar.properties.generalCategory == .control
      line.append(isControl || "\u{2028}\u{2029}".unicodeScalars.contains(scalar) ? " " : scalar)
    }
    return String(line) + (start.endIndex < endIndex ? "…" : "")
  }

  /// The text with each run of whitespace collapsed to one space, and trimmed.
  package var collapsingWhitespace: String {
    split(whereSeparator: \.isWhitespace).joined(separator: " ")
  }
}

extension String {
  /// Returns at most `limit` UTF-8 bytes, ending on a Unicode scalar. A string that fits is not
  /// copied.
  package func truncated(toBytes limit: Int) -> String {
    utf8.count <= limit ? self : String(prefix(bytes: limit))
  }
}
