import Core

/// Finds the place that a URL fragment names in a document's text.
enum TextAnchor {
  /// Returns the byte offset of the line that `fragment` names, or nil if there is none.
  ///
  /// It recognizes `page=3` in a PDF (RFC 8118), `line=10` (RFC 5147), `L10`, `:~:text=words`
  /// (https://wicg.github.io/scroll-to-text-fragment/) and the slug of a Markdown heading.
  static func offset(of fragment: String, in text: String) -> Int? {
    let lines = text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    let line: Substring.UTF8View?
    if let page = value(of: "page=", in: fragment).flatMap({ Int($0) }) {
      let label = "[page \(page)]"
      line = lines.first { $0.elementsEqual(label.utf8) }
    } else if let skipped = skippedLines(fragment) {
      line = lines.dropFirst(skipped).first
    } else if let quote = quote(in: fragment) {
      line = lines.first { $0.contains(quote.utf8) }
    } else {
      let name = slug(decoded(fragment))
      line = lines.first { !name.isEmpty && heading(of: $0).map(slug) == name }
    }
    return line.map { text.utf8.distance(from: text.startIndex, to: $0.startIndex) }
  }

  /// Returns the IDs or anchor names of the HTML elements that `fragment` may name.
  static func elementNames(for fragment: String) -> [String] {
    // GitHub and other Markdown renderers add a prefix to the IDs in user content.
    [fragment, decoded(fragment), "user-content-" + decoded(fragment)]
  }

  /// Returns the offset of the line that contains `offset`.
  static func lineStart(at offset: Int, in text: [UInt8]) -> Int {
    text.prefix(offset).lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
  }

  private static func decoded(_ fragment: some StringProtocol) -> String {
    PercentEncoding.decodeText(Array(fragment.utf8)) ?? String(fragment)
  }

  private static func skippedLines(_ fragment: String) -> Int? {
    if let range = LineRange(fragment: fragment) { return range.lines.lowerBound - 1 }
    return value(of: "line=", in: fragment).flatMap { Int($0.prefix(while: \.isNumber)) }
  }

  /// Returns the first words of a text fragment, `[prefix-,]start[,end][,-suffix]`.
  private static func quote(in fragment: String) -> String? {
    guard let directives = fragment.firstRange(of: ":~:") else { return nil }
    return value(of: "text=", in: fragment[directives.upperBound...])?.split(separator: ",")
      .first { !$0.hasSuffix("-") }.map { String(decoded($0).prefix(bytes: 100)) }
  }

  private static func value(of key: String, in parameters: some StringProtocol) -> Substring? {
    String(parameters).split(separator: "&").first { $0.hasPrefix(key) }?.dropFirst(key.count)
  }

  /// Returns the text of a heading, without a link at its end.
  private static func heading(of line: Substring.UTF8View) -> String? {
    guard line.first == UInt8(ascii: "#") else { return nil }
    let text = String(decoding: line.prefix(500), as: UTF8.self)
    return String(text[..<(text.firstRange(of: "](")?.lowerBound ?? text.endIndex)])
  }

  /// Ignores punctuation, because every Markdown renderer treats it differently.
  private static func slug(_ text: String) -> String {
    text.lowercased().filter { $0.isLetter || $0.isNumber }
  }
}
