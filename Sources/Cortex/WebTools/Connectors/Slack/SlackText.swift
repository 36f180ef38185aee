/// Converts Slack's markup to readable text
/// (https://docs.slack.dev/messaging/formatting-message-text). Mentions and links are in `<…>`, and
/// `& < >` are escaped.
enum SlackText {
  static func mentions(in text: String) -> [String] {
    tagSegments(of: text).compactMap { tag, _ in
      tag?.first == "@" ? tag.map { String($0.dropFirst().prefix { $0 != "|" }) } : nil
    }
  }

  static func readable(_ text: String, names: [String: String]) -> String {
    let start = text.prefix { $0 != "<" }
    return tagSegments(of: text).reduce(into: unescaped(start)) { output, segment in
      output += (segment.tag.map { readable(tag: $0, names) } ?? "<") + unescaped(segment.rest)
    }
  }

  /// Splits the text into each `<tag>` and the text after it. `tag` is nil if the `>` is missing.
  private static func tagSegments(of text: String) -> [(tag: Substring?, rest: Substring)] {
    text.split(separator: "<", omittingEmptySubsequences: false).dropFirst().map { segment in
      guard let end = segment.firstIndex(of: ">") else { return (nil, segment) }
      return (segment[..<end], segment[segment.index(after: end)...])
    }
  }

  private static func readable(tag: Substring, _ names: [String: String]) -> String {
    let parts = tag.split(separator: "|", maxSplits: 1, omittingEmptySubsequences: false)
    guard let target = parts.first, let kind = target.first else { return "" }
    let label = parts.count > 1 && !parts[1].isEmpty ? unescaped(parts[1]) : nil
    let id = String(target.dropFirst())
    switch kind {
    case "@": return "@" + (names[id] ?? label ?? id)
    case "#": return "#" + (label ?? id)
    // `!here`, `!subteam^S123|@team`, `!date^1392734382^{date}|February 18th`.
    case "!": return label ?? "@" + (id.split(separator: "^").last ?? "")
    default:
      let address = unescaped(target)
      guard let label, label != address else { return address }
      return address == "mailto:\(label)" || address == "tel:\(label)"
        ? label : "[\(label)](\(address))"
    }
  }

  private static func unescaped(_ text: Substring) -> String {
    guard text.utf8.contains(UInt8(ascii: "&")) else { return String(text) }
    return String(text).replacing("&lt;", with: "<").replacing("&gt;", with: ">")
      .replacing("&amp;", with: "&")
  }
}
