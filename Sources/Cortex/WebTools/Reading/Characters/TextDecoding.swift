/// Finds out how a text is in bytes, as browsers do: by a mark at its beginning, what the server says,
/// or what the text itself says in its first 1024 bytes.
struct TextDecoding {
  private static let sniffedBytes = 1024

  let set: CharacterSet
  /// Bytes in front that are no text.
  let markLength: Int

  /// - Parameters:
  ///   - contentType: with its parameters.
  ///   - isMarkup: whether the text can say it itself.
  init(_ body: [UInt8], contentType: String, isMarkup: Bool) {
    if let (set, length) = Self.mark(body) {
      self.set = set
      markLength = length
      return
    }
    markLength = 0
    let declared = isMarkup ? Self.declaration(body.prefix(Self.sniffedBytes)) : nil
    set = Self.charset(in: contentType).flatMap { CharacterSet(label: $0) } ?? declared ?? .utf8
  }

  /// - Returns: the text in UTF-8, without a mark.
  func decode(_ body: [UInt8]) throws(ReadingFailure) -> [UInt8] {
    set == .utf8 && markLength == 0 ? body : try set.decoding(body[markLength...])
  }

  private static func mark(_ body: [UInt8]) -> (CharacterSet, Int)? {
    if body.starts(with: [0xef, 0xbb, 0xbf]) { return (.utf8, 3) }
    if body.starts(with: [0xff, 0xfe]) { return (.other("UTF-16LE"), 2) }
    if body.starts(with: [0xfe, 0xff]) { return (.other("UTF-16BE"), 2) }
    return nil
  }

  /// Of `text/html; charset="utf-8"`.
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

  private static func declaration(_ start: ArraySlice<UInt8>) -> CharacterSet? {
    var declared: CharacterSet?
    if start.starts(with: "<?xml".utf8) {
      let text = String(decoding: start.prefix { $0 != UInt8(ascii: ">") }, as: UTF8.self)
      let parts = text.split { "\"'".contains($0) }
      let name = parts.firstIndex { $0.hasSuffix("encoding=") }.map { $0 + 1 }
      declared = name.flatMap { $0 < parts.count ? CharacterSet(label: parts[$0]) : nil }
    }
    var tokenizer = HTMLTokenizer(Array(start))
    while declared == nil, let token = tokenizer.next() {
      guard case .start(let element) = token, element.tag == .meta else { continue }
      if let label = element[.charset] {
        declared = CharacterSet(label: label)
      } else if element.word(.httpEquiv) == "content-type", let content = element[.content] {
        declared = charset(in: content).flatMap { CharacterSet(label: $0) }
      }
    }
    // Could it be read, then it is not in this.
    if case .other(let name)? = declared, name.hasPrefix("UTF-16") { return .utf8 }
    return declared
  }
}
