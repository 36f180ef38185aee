import WebSocket

extension WebSocketError {
  /// Whether the connection has ended, so that nothing more can be sent.
  var isEnd: Bool {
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
      self.init(kind, "the browser's side has closed: \(closure)")
    } else {
      self.init(kind, "the connection to the browser has ended", cause: error)
    }
  }
}
