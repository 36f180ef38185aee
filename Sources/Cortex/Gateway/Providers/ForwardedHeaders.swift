import NIOHTTP1

/// Which fields go on to the other side (RFC 9110, section 7.6.1, and what is this hop's alone).
enum ForwardedHeaders {
  /// What belongs to one connection, or to the framing of a body, in lower case.
  private static let hopByHop: Set<String> = [
    "connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection",
    "te", "trailer", "transfer-encoding", "upgrade", "content-length", "expect", "host",
  ]

  /// Credentials of the client, who it is, and what only this server understands.
  private static let gatewayOnly: Set<String> = [
    "authorization", "api-key", "x-api-key", "cookie", "forwarded", "via", "accept-encoding",
    "last-event-id", "x-request-id", "traceparent", "tracestate", "baggage", "origin", "referer",
    "openai-organization", "openai-project", "anthropic-version", "anthropic-beta",
  ]
  private static let gatewayOnlyPrefixes = [
    "x-forwarded-", "x-auth-request-", "x-envoy-", "cortex-",
  ]

  /// What the provider says to the server rather than to its clients.
  private static let providerOnly: Set<String> = [
    "set-cookie", "date", "server", "alt-svc", "strict-transport-security", "x-request-id", "via",
    "openai-organization", "openai-project", "cf-ray", "cf-cache-status", "x-content-type-options",
    "access-control-allow-origin", "access-control-expose-headers",
  ]

  /// The client's fields for the provider, without those that this server sets.
  static func toProvider(_ headers: HTTPHeaders) -> HTTPHeaders {
    let listed = connectionNames(headers)
    var forwarded = HTTPHeaders()
    for (name, value) in headers {
      let key = name.lowercased()
      if hopByHop.contains(key) || gatewayOnly.contains(key) || listed.contains(key) { continue }
      if gatewayOnlyPrefixes.contains(where: { key.hasPrefix($0) }) { continue }
      forwarded.add(name: name, value: value)
    }
    return forwarded
  }

  /// The provider's fields for the client; its limits are those of the server's key.
  static func toClient(_ headers: HTTPHeaders) -> [(name: String, value: String)] {
    let listed = connectionNames(headers)
    return headers.filter { name, _ in
      let key = name.lowercased()
      return !hopByHop.contains(key) && !providerOnly.contains(key) && !listed.contains(key)
        && !key.hasPrefix("x-ratelimit-")
    }
  }

  /// What `Connection` names is for this hop, too.
  private static func connectionNames(_ headers: HTTPHeaders) -> Set<String> {
    guard headers.contains(name: "connection") else { return [] }
    return Set(headers[canonicalForm: "connection"].map { $0.lowercased() })
  }
}
