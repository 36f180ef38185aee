package import HTTPClient
package import NIOHTTP1
package import NIOSSL

/// What a connection needs to know beside its address.
package struct WebSocketConfiguration: Sendable {
  /// Added to the request, `Authorization` say. Those of the handshake itself are refused.
  package var headers = HTTPHeaders()
  /// Of which the server may choose one; see ``WebSocketConnection/subprotocol``.
  package var subprotocols: [String] = []
  /// For `wss`; by default, the system's authorities are trusted.
  package var tls: NIOSSLContext?

  /// For `wss`: asked for a tunnel to the server.
  package var proxy: HTTPProxy?

  /// For name look-up, TCP, the proxy, TLS and handshake together.
  package var connectTimeout = Duration.seconds(10)
  /// Of a message that is received. Said in its head, so nothing is kept of one that has more.
  package var maximumMessageBytes = 16 << 20
  /// Of the answer to the handshake.
  package var maximumHeadBytes = 16 << 10
  /// As much is kept of the body of a refusal.
  package var maximumRefusalBytes = 2 << 10
  /// As much waits for its reader before the socket is not read any more. One message more may.
  package var receiveBufferBytes = 1 << 20
  package var receiveBufferMessages = 256

  /// After a time of silence so long, the other side is asked whether it is there; after another
  /// one, the connection is given up. Not while this side does not read. Nil: never.
  package var keepAliveInterval: Duration? = .seconds(30)
  /// The other side may take nothing for so long of what there is to send; then the connection is
  /// given up.
  package var stallTimeout = Duration.seconds(60)
  /// For the other side's answer when this side closes.
  package var closeTimeout = Duration.seconds(5)

  package init() {}

  /// A context that trusts the authorities in a file (PEM) instead of the system's.
  package static func tls(authorityFile: String) throws(WebSocketError) -> NIOSSLContext {
    do {
      var tls = TLSConfiguration.makeClientConfiguration()
      tls.minimumTLSVersion = .tlsv12
      tls.trustRoots = .certificates(try NIOSSLCertificate.fromPEMFile(authorityFile))
      return try NIOSSLContext(configuration: tls)
    } catch {
      throw WebSocketError(
        .configuration, address: "", "cannot read certificates from \(authorityFile) as PEM",
        cause: error)
    }
  }

  /// What the handshake says itself.
  private static let reservedHeaders: Set<String> = [
    "upgrade", "connection", "sec-websocket-key", "sec-websocket-version",
    "sec-websocket-protocol", "sec-websocket-extensions", "content-length", "transfer-encoding",
  ]

  /// What is wrong with the headers and subprotocols; nil if nothing is.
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
