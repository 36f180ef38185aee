import Core

/// The route that a request target selects.
enum RequestPath: Equatable {
  /// The normalized path after `/v1/`, and the query string without its `?`.
  case api(String, query: String?)
  case health
  case readiness
  case unknown

  /// The frequent targets, which need no parsing.
  private static let common = Dictionary(
    uniqueKeysWithValues: ["chat/completions", "responses", "messages", "embeddings"].map {
      ("/v1/\($0)", $0)
    })

  init(_ target: String) {
    if let path = Self.common[target] {
      self = .api(path, query: nil)
      return
    }
    let beforeFragment = target.utf8.prefix { $0 != UInt8(ascii: "#") }
    let pathBytes = beforeFragment.prefix { $0 != UInt8(ascii: "?") }
    let rest = beforeFragment[pathBytes.endIndex...]
    let query = rest.isEmpty ? nil : String(Substring(rest.dropFirst()))
    let path = String(Substring(pathBytes))
    switch path {
    case "/healthz": self = .health
    case "/readyz": self = .readiness
    case _ where path.hasPrefix("/v1/"):
      let normalized = Self.common[path] ?? Self.normalized(path.dropFirst(4))
      self = normalized.map { .api($0, query: query) } ?? .unknown
    default: self = .unknown
    }
  }

  /// Returns the canonical form of a path, or `nil` if a provider could read it as a different path
  /// or as a traversal out of its base path.
  private static func normalized(_ path: Substring) -> String? {
    var parts: [Substring] = []
    for part in path.split(separator: "/", omittingEmptySubsequences: false) {
      guard let decoded = PercentEncoding.decodeText(part.utf8), !decoded.contains("\\"),
        // Only model names may contain an escaped slash. Elsewhere it could select another path.
        !decoded.contains("/") || parts.first == "models",
        decoded.split(separator: "/", omittingEmptySubsequences: false)
          .allSatisfy({ !["", ".", ".."].contains($0) })
      else { return nil }
      // Remove needless escapes, so that they cannot be used to bypass a limit.
      parts.append(part.contains("%") ? Substring(PercentEncoding.encode(decoded)) : part)
    }
    return parts.joined(separator: "/")
  }
}
