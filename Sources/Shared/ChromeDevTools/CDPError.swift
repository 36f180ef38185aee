import WebSocket

/// A failure of a DevTools connection, command or navigation.
package struct CDPError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The settings are invalid. Retrying does not help.
    case configuration
    /// The connection could not be opened.
    case notConnected
    /// The server has no free browser at the moment (HTTP 429).
    case busy
    /// A reply or an awaited event did not arrive in time.
    case timedOut
    case cancelled
    /// The browser returned an error with this JSON-RPC code, such as -32601 for an unknown method.
    case refused(code: Int)
    /// A message violates the protocol, or a result lacks an expected field.
    case malformed
    /// The connection has ended, with the peer's close code if it sent one.
    case closed(code: UInt16?)
    /// The session's target was closed or detached.
    case sessionEnded
    /// The page's process has crashed.
    case crashed
    /// A navigation failed with this Chromium error code, such as `net::ERR_CONNECTION_REFUSED`.
    case navigationFailed(String)
    /// A script in the page failed.
    case scriptFailed
    /// The limit on pending commands was reached. The command was not sent.
    case tooManyPending
  }

  package let kind: Kind
  /// The operation and how it failed.
  package let message: String
  package let cause: (any Error)?

  package init(_ kind: Kind, _ message: String, cause: (any Error)? = nil) {
    self.kind = kind
    self.message = message
    self.cause = cause
  }

  package var description: String {
    message + (cause.map { ": \($0)" } ?? "")
  }
}

extension CDPError {
  init(connecting error: any Error) {
    let kind: Kind =
      switch (error as? WebSocketError)?.kind {
      case .configuration: .configuration
      case .timedOut: .timedOut
      case .cancelled: .cancelled
      case .refused(status: 429): .busy
      default: .notConnected
      }
    self.init(kind, "cannot connect to a browser", cause: error)
  }
}
