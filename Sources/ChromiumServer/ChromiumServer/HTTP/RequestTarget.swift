import Core

/// The parsed path and query of a request.
///
/// It does not use `URLComponents`, because the query of `/json/new` is itself an unescaped URL.
struct RequestTarget: Hashable {
  /// The path without the query, which may hold a token.
  let path: String
  /// The non-empty path segments.
  let parts: [String]
  /// The value of `token` in the query.
  private(set) var token: String?
  /// The value of `session` in the query: the name that the client gives its session.
  private(set) var sessionName: String?
  /// For `/json/new`, the rest of the query: the URL to open.
  private(set) var pageURL: String?

  /// - Parameter uri: The request target, in origin or absolute form.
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
    guard parts == ["json", "new"] else {
      for parameter in query.split(separator: "&") { _ = read(parameter) }
      return
    }
    // The page's URL may have parameters of its own, so only leading ones are the server's.
    while read(query.prefix(while: { $0 != "&" })) {
      query = query.drop { $0 != "&" }.drop { $0 == "&" }
    }
    if token == nil, let start = query.range(ofLast: "&token=") {
      token = PercentEncoding.decodeText(query[start.upperBound...].utf8)
      query = query[..<start.lowerBound]
    }
    // As in Chromium, the whole query is the URL, with an optional `url=` prefix.
    if query.hasPrefix("url=") { query = query.dropFirst("url=".count) }
    if !query.isEmpty { pageURL = PercentEncoding.decodeText(query.utf8) ?? String(query) }
  }

  /// Stores one of the server's own parameters. Returns false for any other parameter.
  private mutating func read(_ parameter: Substring) -> Bool {
    let value = parameter.drop { $0 != "=" }.dropFirst()
    if parameter.hasPrefix("token=") {
      token = PercentEncoding.decodeText(value.utf8)
    } else if parameter.hasPrefix("session=") {
      sessionName = PercentEncoding.decodeText(value.utf8) ?? ""
    } else {
      return false
    }
    return true
  }
}

extension Substring {
  fileprivate func range(ofLast text: String) -> Range<Index>? { ranges(of: text).last }
}
