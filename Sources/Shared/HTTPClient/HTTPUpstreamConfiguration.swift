/// Which server, over how many connections, and how long to wait for it.
package struct HTTPUpstreamConfiguration: Sendable {
  package var origin: HTTPOrigin
  /// Where to connect in place of the host: an IP address that somebody has found already. Certificates
  /// and `Host` are the host's all the same.
  package var address: String?
  /// A Unix socket to connect to instead of the origin's host and port.
  package var unixSocketPath: String?
  /// PEM: who may sign the server's certificate; nil for the system's authorities.
  package var authorityFile: String?
  /// The same, in place of a file.
  package var authorities: [UInt8]?
  /// As whom this side shows itself to the server, if that asks.
  package var identity: HTTPClientIdentity?
  /// Asked for a tunnel to a server on `https`, which is reached through it then; the others are not.
  package var proxy: HTTPProxy?
  /// The most connections of each event loop.
  package var maximumConnections = 64
  /// The most requests of each event loop that wait for a connection; further ones fail at once.
  package var maximumWaiting = 1024
  /// How long a request may wait for a free connection, or for its own to open.
  package var waitTimeout = Duration.seconds(10)
  /// For TCP, and the proxy's answer; and as long for TLS.
  package var connectTimeout = Duration.seconds(3)
  /// From the end of a request until the head of its answer.
  package var answerTimeout = Duration.seconds(15)
  /// How long a body, either way, may stand still while this side is ready for more.
  package var bodyIdleTimeout = Duration.seconds(15)
  /// How long a connection stays open with nothing to do. Below what servers and balancers allow,
  /// so that seldom a request meets a connection that the server closes just then.
  package var idleTimeout = Duration.seconds(20)
  /// The largest head of an answer, and its largest field.
  package var maximumHeadBytes = 64 << 10
  /// Whether the end of the connection may be the end of a body, as with servers that speak
  /// HTTP/1.0 (RFC 9112, section 6.3, rule 8): whoever allows it does not notice when a server breaks one
  /// off in good order. A reset, or an end of TLS without a word, is an error all the same.
  package var takesBodiesOfUnknownLength = false
  /// The reading of a body stops while so much of it waits to be taken.
  package var bufferBytes = 128 << 10
  /// How long the reader of a body may stop before its connection is taken from it, if all are in use
  /// and requests wait for one; nil: as long as it likes.
  package var pauseLimit: Duration?
  /// The longest rest of a body that nobody wants that is read to keep its connection. One of unknown
  /// length costs the connection.
  package var drainBytes = 64 << 10
  /// How long to wait for the rest of such a body before the connection is closed.
  package var drainTimeout = Duration.seconds(1)

  package init(origin: HTTPOrigin, authorityFile: String? = nil) {
    self.origin = origin
    self.authorityFile = authorityFile
  }
}

/// A certificate of this side, for servers that tell clients by it (RFC 8446, section 4.3.2).
package struct HTTPClientIdentity: Sendable, Hashable {
  /// PEM: the certificate, then those between it and its authority.
  package let certificates: [UInt8]
  /// PEM.
  package let key: [UInt8]

  package init(certificates: [UInt8], key: [UInt8]) {
    self.certificates = certificates
    self.key = key
  }
}
