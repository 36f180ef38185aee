import Core

/// What a request's target names.
enum RequestPath: Equatable {
  /// Under `/v1/`: the rest of the path, and the query without its mark.
  case api(Substring, query: Substring?)
  case health
  case readiness
  /// None that is served.
  case unknown

  init(_ target: String) {
    let path = target.prefix { $0 != "?" && $0 != "#" }
    var query: Substring?
    if path.endIndex < target.endIndex, target[path.endIndex] == "?" {
      query = target[target.index(after: path.endIndex)...].prefix { $0 != "#" }
    }
    switch path {
    case "/healthz": self = .health
    case "/readyz": self = .readiness
    case _ where path.hasPrefix("/v1/"):
      self = Self.normal(path.dropFirst(4)).map { .api($0, query: query) } ?? .unknown
    default: self = .unknown
    }
  }

  /// The path as everybody reads it; nil: a server could take it for another one, or for a way out
  /// of the base path.
  private static func normal(_ path: Substring) -> Substring? {
    var parts: [Substring] = []
    for part in path.split(separator: "/", omittingEmptySubsequences: false) {
      guard let decoded = PercentEncoding.decodeText(part.utf8), !decoded.contains("\\"),
        // Names of models may have a slash, which is escaped; elsewhere some would read another path.
        !decoded.contains("/") || parts.first == "models",
        decoded.split(separator: "/", omittingEmptySubsequences: false)
          .allSatisfy({ !["", ".", ".."].contains($0) })
      else { return nil }
      // One spelling for what needs no escapes: what is limited is limited however it is written.
      parts.append(part.contains("%") ? Substring(PercentEncoding.encode(decoded)) : part)
    }
    // Azure and old clients name a model there, where nobody looks for it.
    if let first = parts.first?.lowercased(), ["deployments", "engines"].contains(first) {
      return nil
    }
    return Substring(parts.joined(separator: "/"))
  }
}
