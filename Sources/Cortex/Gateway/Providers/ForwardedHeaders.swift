import NIOHTTP1

/// Selects the headers that are forwarded between client and provider (RFC 9110, section 7.6.1).
enum ForwardedHeaders {
  /// Headers about one connection or the framing of a body. All names here are lowercase.
  private static let hopByHop: Set<String> = [
    "connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection",
    "te", "trailer", "transfer-encoding", "upgrade", "content-length", "expect", "host",
  ]

  /// The client's credentials and identity, and headers that the gateway itself handles.
  private static let gatewayOnly: Set<String> = [
    "authorization", "api-key", "x-api-key", "cookie", "forwarded", "via", "accept-encoding",
    "last-event-id", "x-request-id", "traceparent", "tracestate", "baggage", "origin", "referer",
    "openai-organization", "openai-project", "anthropic-version", "anthropic-beta",
  ]
  private static let gatewayOnlyPrefixes = [
    "x-forwarded-", "x-auth-request-", "x-envoy-", "cortex-",
  ]

  /// Response headers that concern the gateway, not its clients.
  private static let providerOnly: Set<String> = [
    "set-cookie", "date", "server", "alt-svc", "strict-transport-security", "x-request-id", "via",
    "openai-organization", "openai-project", "cf-ray", "cf-cache-status", "x-content-type-options",
    "access-control-allow-origin", "access-control-expose-headers", "request-id",
    "anthropic-organization-id",
  ]

  /// Returns the request headers to send to a provider.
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

  /// Returns the request headers that select the version and features of the Messages API.
  static func anthropicOptions(in headers: HTTPHeaders) -> HTTPHeaders {
    HTTPHeaders(
      headers.filter { ["anthropic-version", "anthropic-beta"].contains($0.0.lowercased()) })
  }

  /// Returns the response headers to send to the client. The provider's rate limit headers are
  /// dropped, because they describe the gateway's own API key.
  static func toClient(_ headers: HTTPHeaders) -> [(name: String, value: String)] {
    let listed = connectionNames(headers)
    return headers.filter { name, _ in
      let key = name.lowercased()
      return !hopByHop.contains(key) && !providerOnly.contains(key) && !listed.contains(key)
        && !key.hasPrefix("x-ratelimit-") && !key.hasPrefix("anthropic-ratelimit-")
    }
  }

  /// Headers listed in `Connection` are hop-by-hop too.
  private static func connectionNames(_ headers: HTTPHeaders) -> Set<String> {
    guard headers.contains(name: "connection") else { return [] }
    return Set(headers[canonicalForm: "connection"].map { $0.lowercased() })
  }
}
