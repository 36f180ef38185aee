/// What a server has sent: as it says, unless it says nothing or the content cannot be that.
enum ContentKind: Hashable {
  case html(isXML: Bool)
  case text
  case pdf
  case other

  private static let sniffedBytes = 1024
  private static let texts: Set<String> = [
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
      self = .html(isXML: type != "text/html")
    } else if !Self.isText(start) {
      self = .other
    } else {
      let subtype = type.drop { $0 != "/" }.dropFirst()
      let isText =
        type.hasPrefix("text/") || subtype.hasSuffix("+json") || subtype.hasSuffix("+xml")
        || Self.texts.contains(String(subtype))
      self = isText ? .text : .other
    }
  }

  private static func sniff(_ start: ArraySlice<UInt8>) -> ContentKind {
    if start.starts(with: "%PDF-".utf8) { return .pdf }
    guard isText(start) else { return .other }
    let text = String(decoding: start.prefix(200), as: UTF8.self).lowercased()
      .drop { $0.isWhitespace || $0 == "\u{feff}" }
    let isPage = ["<!doctype html", "<html", "<head", "<body"].contains { text.hasPrefix($0) }
    return isPage ? .html(isXML: false) : .text
  }

  /// Without what is in no text, unless it is in UTF-16.
  private static func isText(_ start: ArraySlice<UInt8>) -> Bool {
    if start.starts(with: [0xff, 0xfe]) || start.starts(with: [0xfe, 0xff]) { return true }
    return start.allSatisfy { $0 >= 0x20 || $0.isHTMLSpace || $0 == 0x1b }
  }
}
