import Core
package import NIOHTTP1

/// Selects the headers that are forwarded between client and provider (RFC 9110, section 7.6.1).
package enum ForwardedHeaders {
  /// Headers about one connection or the framing of a body. All names here are lowercase.
  private static let hopByHop = [
    "connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection",
    "te", "trailer", "transfer-encoding", "upgrade", "content-length", "expect", "host",
  ]

  /// The client's credentials and identity, and headers that the gateway itself handles.
  private static let gatewayOnly = HeaderNameSet(
    hopByHop + [
      "authorization", "api-key", "x-api-key", "cookie", "forwarded", "via", "accept-encoding",
      "last-event-id", "x-request-id", "traceparent", "tracestate", "baggage", "origin", "referer",
      "openai-organization", "openai-project", "anthropic-version", "anthropic-beta",
      "x-forwarded-*", "x-auth-request-*", "x-envoy-*", "cortex-*", "x-amz-*", "x-goog-*",
    ])

  /// Response headers that concern the gateway, not its clients. The rate limits are those of the
  /// gateway's own API key.
  private static let providerOnly = HeaderNameSet(
    hopByHop + [
      "set-cookie", "date", "server", "alt-svc", "strict-transport-security", "x-request-id", "via",
      "openai-organization", "openai-project", "cf-ray", "cf-cache-status",
      "x-content-type-options",
      "access-control-allow-origin", "access-control-expose-headers", "request-id",
      "anthropic-organization-id", "x-ratelimit-*", "anthropic-ratelimit-*",
    ])

  /// Request headers that are known not to select a model, as others do at Azure and at proxies.
  private static let harmless = HeaderNameSet(
    Affinity.sessionHeaders + [
      "accept", "content-type", "user-agent", "idempotency-key", "range", "openai-beta",
      "anthropic-version", "anthropic-beta", "originator", "x-app", "x-title", "http-referer",
      "x-stainless-*", "x-codex-*", "x-openai-internal-codex-*", "x-openai-subagent", "thread-id",
      "x-client-request-id",
    ])

  /// Returns the request headers that cannot make a provider run another model than the body names.
  package static func harmless(in headers: HTTPHeaders) -> HTTPHeaders {
    HTTPHeaders(headers.filter { harmless.contains($0.name) })
  }

  /// Whether the operator may set a header for all requests to a provider.
  static func mayBeFixed(name: String, value: String) -> Bool {
    let isToken = name.utf8.allSatisfy { $0.isAlphanumeric(or: "-_") }
    return isToken && !name.isEmpty && value.utf8.allSatisfy { (0x20...0x7E).contains($0) }
      && !(hopByHop + ["authorization", "api-key", "x-api-key"]).contains(name.lowercased())
  }

  /// Returns the request headers to send to a provider.
  static func toProvider(_ headers: HTTPHeaders) -> HTTPHeaders {
    HTTPHeaders(filter(headers, removing: gatewayOnly))
  }

  /// Returns the request headers that select the version and features of the Messages API.
  package static func anthropicOptions(in headers: HTTPHeaders) -> HTTPHeaders {
    HTTPHeaders(
      headers.filter { ["anthropic-version", "anthropic-beta"].contains($0.0.lowercased()) })
  }

  /// Returns the response headers to send to the client.
  package static func toClient(_ headers: HTTPHeaders) -> [(name: String, value: String)] {
    filter(headers, removing: providerOnly)
  }

  private static func filter(
    _ headers: HTTPHeaders, removing names: HeaderNameSet
  ) -> [(name: String, value: String)] {
    // Headers listed in `Connection` are hop-by-hop too.
    let listed =
      headers.contains(name: "connection")
      ? Set(headers[canonicalForm: "connection"].map { $0.lowercased() }) : []
    var kept: [(name: String, value: String)] = []
    // Leave room for the headers that the gateway adds.
    kept.reserveCapacity(headers.count + 2)
    for header in headers where !names.contains(header.name) {
      if listed.isEmpty || !listed.contains(header.name.lowercased()) { kept.append(header) }
    }
    return kept
  }
}
