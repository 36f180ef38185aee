package import HTTPClient
package import NIOHTTP1
package import NIOSSL

/// The settings, limits and timeout of a client's opening handshake.
package struct WebSocketConfiguration: Sendable {
  /// Extra request headers, such as `Authorization`. The handshake's own headers are not allowed.
  package var headers = HTTPHeaders()
  /// The subprotocols to offer.
  package var subprotocols: [String] = []
  /// The TLS context for `wss`. Nil trusts the system's CA certificates.
  package var tls: NIOSSLContext?

  /// An HTTP proxy to tunnel through. It is used for `wss` only.
  package var proxy: HTTPProxy?

  /// The time limit for DNS, TCP, the proxy, TLS and the handshake together.
  package var connectTimeout = Duration.seconds(10)
  /// The largest head of the handshake response.
  package var maximumHeadBytes = 16 << 10
  /// How much of an error response's body is kept.
  package var maximumErrorBodyBytes = 2 << 10

  package init() {}

  /// Headers that only the handshake may set.
  private static let reservedHeaders: Set<String> = [
    "upgrade", "connection", "sec-websocket-key", "sec-websocket-version",
    "sec-websocket-protocol", "sec-websocket-extensions", "content-length", "transfer-encoding",
  ]

  /// Why the headers or subprotocols are invalid, or nil if they are valid.
  var violation: String? {
    for (name, value) in headers {
      if !name.isHTTPToken { return "a header name is invalid" }
      if Self.reservedHeaders.contains(name.lowercased()) {
        return "the header \(name) is reserved for the handshake"
      }
      if !value.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f || $0 == 0x09 }) {
        return "the value of the header \(name) contains an invalid character"
      }
    }
    return subprotocols.allSatisfy(\.isHTTPToken) ? nil : "a subprotocol name is invalid"
  }
}
