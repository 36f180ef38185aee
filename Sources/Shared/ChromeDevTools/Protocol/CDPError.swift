import WebSocket

/// Why the browser did not do what it was asked for.
package struct CDPError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The settings cannot work: trying again does not help.
    case configuration
    /// No connection to a browser.
    case notConnected
    /// The server has no room for one more browser just now (HTTP 429).
    case busy
    /// No reply, or not what was waited for, in time.
    case timedOut
    /// The calling task was cancelled.
    case cancelled
    /// The browser refused the command; the code is of JSON-RPC (-32601: no such method).
    case refused(code: Int)
    /// What came is not the protocol, or not what the command answers with.
    case malformed
    /// The connection has ended. With the code of the other side's close, if it has said one.
    case closed(code: UInt16?)
    /// The session has ended: its target is closed, or was detached from.
    case sessionEnded
    /// The page's process has crashed.
    case crashed
    /// A page could not be opened; the browser's word for it, such as `net::ERR_CONNECTION_REFUSED`.
    case navigationFailed(String)
    /// A script has thrown; its error is the message.
    case scriptFailed
    /// As many commands wait for replies as the configuration allows. Nothing was sent.
    case tooManyPending
  }

  package let kind: Kind
  /// What was tried and what came of it.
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

extension WebSocketError {
  /// Whether the connection has ended, so that nothing more can be sent.
  var isConnectionEnd: Bool {
    switch kind {
    case .timedOut, .cancelled, .configuration: false
    default: true
    }
  }
}

extension CDPError {
  init(connecting error: WebSocketError) {
    let kind: Kind =
      switch error.kind {
      case .configuration: .configuration
      case .timedOut: .timedOut
      case .cancelled: .cancelled
      case .refused(status: 429): .busy
      default: .notConnected
      }
    self.init(kind, "cannot connect to a browser", cause: error)
  }

  init(sending method: String, _ error: WebSocketError) {
    let kind: Kind = error.kind == .cancelled ? .cancelled : .timedOut
    self.init(kind, "\(method): was not sent", cause: error)
  }

  /// Of an error that has ended a connection, or the task that receives.
  init(ending error: any Error, _ closure: WebSocketClosure?) {
    let kind: Kind =
      switch (error as? WebSocketError)?.kind {
      case .malformed, .tooLarge: .malformed
      default: .closed(code: closure?.code)
      }
    if let closure {
      self.init(kind, "the browser closed the connection: \(closure)")
    } else {
      self.init(kind, "the connection to the browser has ended", cause: error)
    }
  }
}
