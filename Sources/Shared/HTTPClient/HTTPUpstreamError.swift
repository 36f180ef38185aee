/// The reason why an outgoing HTTP request got no response, or an incomplete one.
package struct HTTPUpstreamError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The configuration is unusable, such as a certificate file. Retrying does not help.
    case configuration
    /// The DNS lookup, TCP connection or TLS handshake failed.
    case notConnected
    /// The wait queue is full, or the request waited too long for a connection.
    case busy
    /// The server did not read the request or send the response in time.
    case timedOut
    /// The connection closed before or during the response.
    case closed
    /// The response is not valid HTTP, or exceeds a limit.
    case malformed
    /// The response's reader stalled, and waiting requests needed the connection.
    case evicted
    /// The source of the request body threw, or did not match the declared length.
    case sourceFailed
    /// The caller was cancelled or closed the response.
    case cancelled
    /// The client was shut down.
    case shutDown
  }

  package let kind: Kind
  package let origin: HTTPOrigin
  package let message: String
  /// Whether the server may have acted on the request. `false` if it cannot have received all of
  /// it.
  package let mayHaveBeenProcessed: Bool
  package let cause: (any Error)?

  package init(
    _ kind: Kind, _ origin: HTTPOrigin, _ message: String, mayHaveBeenProcessed: Bool,
    cause: (any Error)? = nil
  ) {
    self.kind = kind
    self.origin = origin
    self.message = message
    self.mayHaveBeenProcessed = mayHaveBeenProcessed
    self.cause = cause
  }

  package var description: String {
    let reason = cause.map { ": \($0)" } ?? ""
    return "\(origin): \(message)\(reason)"
  }
}
