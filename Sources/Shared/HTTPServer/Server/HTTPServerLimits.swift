package import NIOCore

/// The limits and protocol options of an `HTTPServer`.
package struct HTTPServerLimits: Sendable {
  /// Limits for a server whose responder calls ``HTTPExchange/authenticate(client:tenant:)``.
  ///
  /// A connection counts toward its IP address until then, and toward its tenant afterwards. A new
  /// one is never refused. It replaces one of the same kind, of the address or tenant that has most.
  package struct Authentication: Sendable {
    /// How many of ``HTTPServerLimits/connections`` are for clients that have not authenticated.
    let anonymousConnections: Int
    /// The maximum number of connections of one authenticated client.
    let connectionsPerClient: Int

    package init(anonymousConnections: Int, connectionsPerClient: Int = .max) {
      self.anonymousConnections = anonymousConnections
      self.connectionsPerClient = connectionsPerClient
    }
  }

  /// The maximum number of open connections. A further one evicts the longest-idle connection, or
  /// else one that has stalled for ``evictionTime``. If there is neither, it is closed at once.
  package var connections = 16_384
  /// If set, this decides which connection is evicted instead.
  package var authentication: Authentication?
  /// How long a client may stall a request or response before its connection can be evicted.
  package var evictionTime: TimeAmount = .seconds(10)
  /// The maximum size of the request line and headers.
  package var headBytes = 64 * 1024
  /// The time to send the request line and headers, from the start of the connection or from the
  /// first byte of a later request. A new, silent connection is closed after this or
  /// ``idleTimeout``.
  package var headTimeout: TimeAmount = .seconds(30)
  /// The time between two requests, and the time that a body or response may make no progress. A
  /// slow client that does make progress is not disconnected.
  package var idleTimeout: TimeAmount = .seconds(120)
  /// If set, how long a responder that is not waiting for its client may work without reporting
  /// progress to `ProgressTracker.current`. The responder is then cancelled, and has
  /// ``cancellationTimeout`` to send an error, before the server responds with 503 or disconnects.
  package var progressTimeout: TimeAmount?
  /// Whether a client that closes its side after the request still gets the response (RFC 9112,
  /// section 9.6). If `false`, the responder is cancelled: a half-close is rare, and looks the same
  /// as a client that has left.
  package var allowsHalfClosure = true
  /// Whether a responder is cancelled when its connection closes. If `false`, it runs on, and only
  /// its reads and writes fail.
  package var cancelsOnDisconnect = true
  /// The bytes buffered in each direction before backpressure applies; one chunk may exceed it.
  package var bufferedBytes = 256 * 1024
  /// The `Allow` header of the 405 response to an unknown method. If `nil`, the response is 400.
  package var allowedMethods: String?
  /// Whether a method such as `get` is read as `GET`. HTTP methods are case-sensitive, but some
  /// servers accept any case and their clients rely on it.
  package var acceptsLowercaseMethods = false
  /// Whether an HTTP/1.1 request without a `Host` header gets 400 (RFC 9112, section 3.2).
  package var requiresHostHeader = true

  package init() {}

  /// The maximum size of one socket read.
  static let readBytes = 64 * 1024
  /// How long a responder may go on after it was cancelled for a lack of progress.
  static let cancellationTimeout: TimeAmount = .seconds(3)
  /// How long a connection with an unread request stays open so that the response arrives.
  static let lingerTimeout: TimeAmount = .seconds(5)
}
