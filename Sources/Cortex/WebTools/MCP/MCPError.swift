import HTTPClient

/// A failed request to a Model Context Protocol (MCP) server, which provides tools to the agent.
package struct MCPError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    case notConnected
    /// The request timed out. The server is sent a cancellation.
    case timedOut
    /// The calling task was cancelled. The server is sent a cancellation.
    case cancelled
    /// An unsuccessful HTTP status.
    case status(Int)
    /// A JSON-RPC error.
    case refused(code: Int)
    /// The response violates the protocol or exceeds a limit.
    case malformed
    /// The response was interrupted and could not be resumed. The tool may have run.
    case interrupted
    /// The server no longer knows the session.
    case sessionEnded
    case closed
  }

  package let kind: Kind
  package let server: String
  package let message: String
  package let cause: (any Error)?
  /// The target of a 307 or 308 redirect.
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

  /// `deadlinePassed` means that this client closed the connection because of its own timeout.
  init(_ error: HTTPUpstreamError, _ server: MCPServer, deadlinePassed: Bool) {
    let kind: Kind =
      switch error.kind {
      case _ where Task.isCancelled: .cancelled
      case _ where deadlinePassed: .timedOut
      case .timedOut: .timedOut
      case .configuration, .notConnected, .busy: .notConnected
      case .malformed: .malformed
      case .cancelled: .cancelled
      case .closed, .evicted, .sourceFailed: .interrupted
      case .shutDown: .closed
      }
    switch kind {
    case .cancelled: self.init(kind, server, "the request was cancelled")
    case .timedOut: self.init(kind, server, "did not respond in time", cause: error)
    case .closed: self.init(kind, server, "the client is closed")
    default: self.init(kind, server, "the request failed", cause: error)
    }
  }

  package var description: String {
    "MCP server \(server): \(message)\(cause.map { ": \($0)" } ?? "")"
  }
}
