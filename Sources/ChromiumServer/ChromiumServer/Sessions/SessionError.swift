import Core

/// Why a client cannot get a session.
enum SessionError: Error, Hashable {
  /// All sessions are in use and the queue is full.
  case full
  /// No session became free within the queue timeout.
  case queueTimeout
  /// The server is shutting down.
  case stopping
  case noBrowser(BrowserError)
  /// The session was started with another token.
  case otherOwner
  /// The client disconnected.
  case cancelled

  init(_ failure: AsyncSemaphore.Failure) {
    self =
      switch failure {
      case .full: .full
      case .timedOut: .queueTimeout
      case .closed: .stopping
      case .cancelled: .cancelled
      }
  }
}
