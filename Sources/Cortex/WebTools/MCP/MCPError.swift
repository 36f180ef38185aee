import HTTPClient

/// Why a server did not do what it was asked for.
package struct MCPError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// No connection.
    case notConnected
    /// No answer in time. The server was told that nobody waits any more.
    case timedOut
    /// The calling task was cancelled. The server was told.
    case cancelled
    /// An answer of HTTP that is no success.
    case status(Int)
    /// An answer of the protocol that says what is wrong; the code is of JSON-RPC.
    case refused(code: Int)
    /// What came is not the protocol, or more than is read.
    case malformed
    /// The answer broke off and could not be had again. The tool may have done its work.
    case interrupted
    /// The server does not know the session any more.
    case sessionEnded
    /// This client is closed.
    case closed
  }

  package let kind: Kind
  package let server: String
  package let message: String
  package let cause: (any Error)?
  /// Where the server sends its clients instead.
  let redirectTarget: WebAddress?

  init(
    _ kind: Kind, _ server: MCPServer, _ message: String, cause: (any Error)? = nil,
    redirectTarget: WebAddress? = nil
  ) {
    self.kind = kind
    self.server = server.name
    self.message = message
    self.cause = cause
    self.redirectTarget = redirectTarget
  }

  /// - Parameter isOver: whether the time for it has passed, so that this side ended it.
  init(_ error: HTTPUpstreamError, _ server: MCPServer, deadlinePassed: Bool) {
    let kind: Kind =
      switch error.kind {
      case _ where Task.isCancelled: .cancelled
      case _ where deadlinePassed: .timedOut
      case .timedOut: .timedOut
      case .configuration, .notConnected, .rateLimited: .notConnected
      case .malformed: .malformed
      case .cancelled: .cancelled
      case .closed, .gaveWay, .sourceFailed: .interrupted
      case .shutDown: .closed
      }
    switch kind {
    case .cancelled: self.init(kind, server, "nobody waits for the answer any more")
    case .timedOut: self.init(kind, server, "does not answer in time", cause: error)
    case .closed: self.init(kind, server, "is not in use any more")
    default: self.init(kind, server, "cannot be asked", cause: error)
    }
  }

  package var description: String {
    "MCP server \(server): \(message)\(cause.map { ": \($0)" } ?? "")"
  }
}
