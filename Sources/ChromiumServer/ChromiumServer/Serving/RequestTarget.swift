import Core

/// What a request asks for.
struct RequestTarget: Hashable {
  /// Without the query, which may hold a token.
  let path: String
  /// The path's parts; empty ones do not count, so that a slash at the end changes nothing.
  let parts: [String]
  /// Of the query.
  private(set) var token: String?
  /// For `/json/new`: all of the query that is not the token; nil: nothing.
  private(set) var pageURL: String?

  /// - Parameter uri: as it stands in the request line, in origin or absolute form.
  init(_ uri: String) {
    var rest = Substring(uri)
    if let scheme = rest.firstRange(of: "://"), !rest.hasPrefix("/") {
      rest = rest[scheme.upperBound...].drop { $0 != "/" && $0 != "?" }
    }
    let mark = rest.firstIndex(of: "?")
    path = String(rest[..<(mark ?? rest.endIndex)])
    parts = path.split(separator: "/").map(String.init)
    guard let mark else { return }
    var query = rest[rest.index(after: mark)...]
    if query.hasPrefix("token=") {
      let value = query.dropFirst("token=".count).prefix { $0 != "&" }
      token = PercentEncoding.decodeText(value.utf8)
      query = query[value.endIndex...].drop { $0 == "&" }
    } else if let start = query.range(ofLast: "&token=") {
      token = PercentEncoding.decodeText(query[start.upperBound...].utf8)
      query = query[..<start.lowerBound]
    }
    // As Chromium takes it: the whole query is the address, with or without a name in front.
    if query.hasPrefix("url=") { query = query.dropFirst("url=".count) }
    if !query.isEmpty { pageURL = PercentEncoding.decodeText(query.utf8) ?? String(query) }
  }
}

extension Substring {
  fileprivate func range(ofLast text: String) -> Range<Index>? { ranges(of: text).last }
}
