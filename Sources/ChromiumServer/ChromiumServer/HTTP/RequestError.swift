import HTTPServer
import NIOHTTP1

/// An HTTP error response to a client.
struct RequestError: Error {
  /// The `reason` label of `chromium_refused_clients_total`.
  enum Cause: String, CaseIterable {
    /// The token is missing or invalid.
    case unauthorized
    /// The request has an `Origin` header and the server has no tokens.
    case origin
    /// All sessions are in use and the queue is full.
    case queueFull = "queue_full"
    /// No session became free in time.
    case queueTimeout = "queue_timeout"
    /// No browser is available, or a browser command failed.
    case browser
    case stopping
    /// The request is invalid or names something that does not exist.
    case request
  }

  let status: HTTPResponseStatus
  let reason: String
  /// Nil if the client disconnected by itself.
  private(set) var cause: Cause?
  var allowed: [HTTPMethod] = []
  /// The value of `Retry-After`, in seconds.
  var retryAfter: Int?

  init(_ status: HTTPResponseStatus, _ reason: String, allowed: [HTTPMethod] = []) {
    self.status = status
    self.reason = reason
    self.allowed = allowed
    cause =
      switch status {
      case .unauthorized: .unauthorized
      case .forbidden: .origin
      case .serviceUnavailable: .browser
      // The response could not be sent.
      case .internalServerError: nil
      default: .request
      }
  }

  init(_ error: SessionError) {
    switch error {
    case .full:
      self.init(.tooManyRequests, "all sessions are in use and the queue is full")
      retryAfter = 1
      cause = .queueFull
    case .queueTimeout:
      self.init(.tooManyRequests, "timed out waiting for a session")
      retryAfter = 5
      cause = .queueTimeout
    case .stopping:
      self.init(.serviceUnavailable, "the server is shutting down")
      cause = .stopping
    case .noBrowser(let failure):
      self.init(.serviceUnavailable, "no browser is available: \(failure)")
      retryAfter = 5
    case .otherOwner:
      self.init(.notFound, "there is no such session for this token")
    case .cancelled:
      self.init(.serviceUnavailable, "the client disconnected")
      cause = nil
    }
  }

  var head: HTTPServerResponseHead {
    var head = HTTPServerResponseHead(status)
    head.add("content-type", "text/plain; charset=utf-8")
    if status == .unauthorized { head.add("www-authenticate", "Bearer") }
    if status == .upgradeRequired { head.add("sec-websocket-version", "13") }
    if !allowed.isEmpty {
      head.add("allow", allowed.map(\.rawValue).joined(separator: ", "))
    }
    if let retryAfter { head.add("retry-after", retryAfter) }
    return head
  }
}
