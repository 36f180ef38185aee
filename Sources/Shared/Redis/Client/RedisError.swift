/// An error reply, or the reason why a command has no reply.
package struct RedisError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The last connection attempt failed, the server is unresponsive, or the client has stopped.
    /// The command was not sent.
    case notConnected
    /// No reply arrived in time. The server may be slow, paused or unreachable.
    case timedOut
    /// The calling task was cancelled.
    case cancelled
    /// An error reply. The code is its first word, such as `WRONGTYPE`.
    case server(code: String)
    /// The reply is not valid RESP or exceeds the limits.
    case protocolViolation
    /// The limit on pending commands or bytes is reached. The command was not sent.
    case tooManyPending
    /// The connection ended before the reply came.
    case connectionClosed
    /// An address, a certificate file or a setting is invalid. A retry will not help.
    case configuration
  }

  package let kind: Kind
  /// The server's `host:port`; empty if it is not known.
  package let address: String
  package let message: String
  /// Whether the command was sent, so that the server may have run it or may still run it. If
  /// false, it never runs.
  package let mayHaveRun: Bool
  package let cause: (any Error)?

  package init(
    _ kind: Kind, address: String, _ message: String, mayHaveRun: Bool = false,
    cause: (any Error)? = nil
  ) {
    self.kind = kind
    self.address = address
    self.message = message
    self.mayHaveRun = mayHaveRun
    self.cause = cause
  }

  /// One line: the server, what happened, and the chain of causes.
  package var description: String {
    let prefix = address.isEmpty ? "Redis" : "Redis \(address)"
    guard let cause else { return "\(prefix): \(message)" }
    if let cause = cause as? RedisError, cause.address == address {
      return "\(prefix): \(message): \(cause.message)"
    }
    return "\(prefix): \(message): \(cause)"
  }
}
