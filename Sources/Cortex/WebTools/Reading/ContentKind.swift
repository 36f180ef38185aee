/// The kind of a downloaded body, which selects how its text is extracted. It comes from the
/// `Content-Type`, or is sniffed if the type is missing or generic.
enum ContentKind: Hashable {
  case html
  case text
  case pdf
  case other

  private static let sniffedBytes = 1024
  private static let textSubtypes: Set<String> = [
    "json", "xml", "javascript", "ecmascript", "x-javascript", "yaml", "x-yaml", "toml", "sql",
    "x-sh", "csv", "x-ndjson", "jsonl", "graphql", "x-www-form-urlencoded", "rtf", "x-tex",
  ]

  init(_ response: WebResponse) {
    let start = response.body.prefix(Self.sniffedBytes)
    let type = response.mediaType
    let isUnknown = ["", "application/octet-stream", "binary/octet-stream"].contains(type)
    if type == "application/pdf" || type == "application/x-pdf" {
      self = .pdf
    } else if isUnknown {
      self = Self.sniff(start)
    } else if type == "text/html" || type == "application/xhtml+xml" {
      self = .html
    } else if !Self.isText(start) {
      self = .other
    } else {
      let subtype = type.drop { $0 != "/" }.dropFirst()
      let isText =
        type.hasPrefix("text/") || subtype.hasSuffix("+json") || subtype.hasSuffix("+xml")
        || Self.textSubtypes.contains(String(subtype))
      self = isText ? .text : .other
    }
  }

  private static func sniff(_ start: ArraySlice<UInt8>) -> ContentKind {
    if start.starts(with: "%PDF-".utf8) { return .pdf }
    guard isText(start) else { return .other }
    let text = String(decoding: start.prefix(200), as: UTF8.self).lowercased()
      .drop { $0.isWhitespace || $0 == "\u{feff}" }
    let isPage = ["<!doctype html", "<html", "<head", "<body"].contains { text.hasPrefix($0) }
    return isPage ? .html : .text
  }

  /// Whether the bytes are UTF-16, or contain no binary control characters.
  private static func isText(_ start: ArraySlice<UInt8>) -> Bool {
    if start.starts(with: [0xff, 0xfe]) || start.starts(with: [0xfe, 0xff]) { return true }
    return start.allSatisfy { $0 >= 0x20 || $0.isHTMLSpace || $0 == 0x1b }
  }
}
