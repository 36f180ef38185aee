/// Detects a text's encoding as browsers do: from a byte order mark, then the `Content-Type`, then
/// a declaration in the first 1024 bytes.
enum TextDecoding {
  private static let sniffedBytes = 1024

  /// Returns the body as UTF-8, without a byte order mark.
  ///
  /// - Parameter isMarkup: Whether the body may declare its encoding, as HTML and XML do.
  static func decode(
    _ body: [UInt8], contentType: String, isMarkup: Bool
  ) throws(ExtractionError) -> [UInt8] {
    if let (encoding, length) = byteOrderMark(body) {
      return try encoding.decoding(body[length...])
    }
    let declared = isMarkup ? declaration(body.prefix(sniffedBytes)) : nil
    let encoding: TextEncoding =
      charset(in: contentType).flatMap { TextEncoding(label: $0) } ?? declared ?? .utf8
    return encoding == .utf8 ? body : try encoding.decoding(body[...])
  }

  private static func byteOrderMark(_ body: [UInt8]) -> (TextEncoding, Int)? {
    if body.starts(with: [0xef, 0xbb, 0xbf]) { return (.utf8, 3) }
    if body.starts(with: [0xff, 0xfe]) { return (.utf16LittleEndian, 2) }
    if body.starts(with: [0xfe, 0xff]) { return (.utf16BigEndian, 2) }
    return nil
  }

  /// Extracts the value from `text/html; charset="utf-8"`.
  private static func charset(in contentType: String) -> Substring? {
    let text = contentType.prefix(1000)
    for parameter in text.split(separator: ";").dropFirst() {
      let parts = parameter.split(separator: "=", maxSplits: 1)
      guard parts.count == 2, parts[0].filter({ !$0.isWhitespace }).lowercased() == "charset" else {
        continue
      }
      return parts[1].drop { $0 == "\"" || $0 == "'" || $0.isWhitespace }
        .prefix { $0 != "\"" && $0 != "'" }
    }
    return nil
  }

  private static func declaration(_ start: ArraySlice<UInt8>) -> TextEncoding? {
    var declared: TextEncoding?
    if start.starts(with: "<?xml".utf8) {
      let text = String(decoding: start.prefix { $0 != UInt8(ascii: ">") }, as: UTF8.self)
      let parts = text.split { "\"'".contains($0) }
      let name = parts.firstIndex { $0.hasSuffix("encoding=") }.map { $0 + 1 }
      declared = name.flatMap { $0 < parts.count ? TextEncoding(label: parts[$0]) : nil }
    }
    var tokenizer = HTMLTokenizer(start)
    while declared == nil, let token = tokenizer.next() {
      guard case .start("meta", let attributes) = token else { continue }
      if let label = attributes["charset"] {
        declared = TextEncoding(label: label)
      } else if attributes["http-equiv"]?.lowercased() == "content-type" {
        declared = charset(in: attributes["content"] ?? "").flatMap { TextEncoding(label: $0) }
      }
    }
    // The declaration was readable as ASCII, so the text is not UTF-16.
    return declared?.isUTF16 == true ? .utf8 : declared
  }
}
