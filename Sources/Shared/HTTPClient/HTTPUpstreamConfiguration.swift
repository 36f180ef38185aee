package import NIOSSL

/// The server, pool limits and timeouts of the HTTP client ``HTTPUpstream``.
package struct HTTPUpstreamConfiguration: Sendable {
  package var origin: HTTPOrigin
  /// An already resolved IP address to connect to. The origin's host is still used for certificate
  /// verification and the `Host` header.
  package var address: String?
  /// A Unix socket to connect to instead of the origin's host and port.
  package var unixSocketPath: String?
  /// A PEM file with the trusted CA certificates; `nil` uses ``DefaultTrust``.
  package var caFile: String?
  /// The trusted CA certificates as PEM bytes, instead of a file.
  package var caCertificates: [UInt8]?
  /// The client certificate for mutual TLS.
  package var identity: HTTPClientIdentity?
  /// A TLS context that several clients share. It replaces the three settings above.
  package var tlsContext: NIOSSLContext?
  /// A proxy to tunnel through with `CONNECT`. It is used only for `https` origins.
  package var proxy: HTTPProxy?
  /// The maximum number of connections per event loop.
  package var maximumConnections = 64
  /// The maximum number of requests per event loop that wait for a connection. Further ones fail.
  package var maximumWaiting = 1024
  /// How long a request may wait for a connection to become available or to open.
  package var waitTimeout = Duration.seconds(10)
  /// The timeout for the TCP connection and proxy tunnel, and again for the TLS handshake.
  package var connectTimeout = Duration.seconds(3)
  /// The time from the end of the request to the response head.
  package var responseTimeout = Duration.seconds(15)
  /// Whether ``responseTimeout`` runs until the first byte of the body, for servers that send the
  /// head before they begin to work.
  package var responseBeginsWithBody = false
  /// How long the server may make no progress on a request or response body.
  package var bodyIdleTimeout = Duration.seconds(15)
  /// How long an idle connection is kept. It should be below the idle timeout of servers and load
  /// balancers, so that requests rarely meet a stale connection.
  package var idleTimeout = Duration.seconds(20)
  /// The maximum size of a response head.
  package var maximumHeadBytes = 64 << 10
  /// Whether to accept bodies that end with the connection, as in HTTP/1.0 (RFC 9112, section 6.3,
  /// rule 8). Truncation by a clean close then goes unnoticed. A reset, or a TLS close without
  /// `close_notify`, is still an error.
  package var allowsCloseDelimitedBodies = false
  /// The body bytes buffered in each direction before backpressure applies.
  package var bufferBytes = 128 << 10
  /// How long a response's reader may stall before its connection is evicted for waiting requests;
  /// `nil` never evicts.
  package var stalledReaderTimeout: Duration?
  /// The largest remainder of an abandoned body that is drained to keep the connection. A remainder
  /// of unknown length closes the connection.
  package var drainBytes = 64 << 10
  /// How long draining may take before the connection is closed.
  package var drainTimeout = Duration.seconds(1)

  package init(origin: HTTPOrigin, caFile: String? = nil) {
    self.origin = origin
    self.caFile = caFile
  }
}

/// A client certificate and its key, for mutual TLS (RFC 8446, section 4.3.2).
package struct HTTPClientIdentity: Sendable, Hashable {
  /// The certificate followed by its intermediates, as PEM.
  package let certificates: [UInt8]
  /// The private key, as PEM.
  package let key: [UInt8]

  package init(certificates: [UInt8], key: [UInt8]) {
    self.certificates = certificates
    self.key = key
  }
}
